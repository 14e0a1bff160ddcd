/* actions.c - the queries that change the node: `call`, `send`, `kill` and `stop`. Each is logged with who
 * asked. The log does not show requests and messages, which may be secret. */
#include <engset/link.h>
#include <engset/proc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/log.h"
#include "observe/delegate.h"
#include "observe/queries.h"
#include "proc/node/stop_signal.h"
#include "term/parse.h"

enum { TIMEOUT_MS = 5000, TIMEOUT_MAX_MS = 3600000, REPLY_BYTES = 64 << 10 };

struct action {
    const char *process; /* as it was given */
    es_pid pid;
    struct esi_parse_result parsed;
};

/* Reads the process, and the term of the argument `key`. False: the query has failed. Otherwise the caller
 * frees `out->parsed`. */
static bool action_begin(struct esi_query *q, const char *name, const char *key, const char *fallback,
                         struct action *out)
{
    const char *text = esi_query_text(q, key, fallback);
    out->process = esi_query_text(q, "process", "");
    if (!esi_query_process(q, out->process, &out->pid))
        return false;
    if (esi_parse_settings(text, strlen(text), &out->parsed) != ES_OK) {
        esi_query_fail(q, "cannot read the %s at line %zu, column %zu: %s (%s)", key, out->parsed.line,
                       out->parsed.column, out->parsed.expected, out->parsed.code);
        return false;
    }
    if (es_is_none(out->parsed.term)) {
        esi_parse_free(&out->parsed);
        esi_query_fail(q, "the %s is empty: write it as in Erlang, such as {get, 1}", key);
        return false;
    }
    esi_log(ESI_LOG_NOTICE, "%s %s, asked by %s", name, out->process, esi_query_who(q));
    esi_put_process(q, "pid", out->pid);
    return true;
}

static void action_end(struct esi_query *q, struct action *action, es_err error)
{
    esi_parse_free(&action->parsed);
    if (error != ES_OK)
        esi_query_fail(q, "nothing was sent to %s: %s", action->process, es_strerror(error));
}

void esi_answer_send(struct esi_query *q)
{
    struct action action;
    if (action_begin(q, "send to", "term", "", &action))
        action_end(q, &action, es_send(action.pid, action.parsed.term));
}

void esi_answer_kill(struct esi_query *q)
{
    struct action action;
    if (action_begin(q, "kill", "reason", "kill", &action))
        action_end(q, &action, es_send_exit(action.pid, action.parsed.term));
}

void esi_answer_stop(struct esi_query *q)
{
    esi_log(ESI_LOG_NOTICE, "stop, asked by %s", esi_query_who(q));
    if (!esi_stop_signal_request())
        esi_query_fail(q, "the program has started this node by es_node_start(), and has no handler for "
                          "SIGTERM: stop the program itself");
}

/* ---- call ---- */

struct pending_call {
    es_pid server;
    int64_t timeout_ms;
    es_err error;
    char text[REPLY_BYTES]; /* the reply, or why there is none */
};

static void call_make(void *block, es_term request)
{
    struct pending_call *call = block;
    es_term reply = es_none();
    es_label("engset call");
    call->error = es_try_call(call->server, request, call->timeout_ms, &reply);
    if (call->error != ES_OK && call->error != ES_ECLOSED)
        (void)snprintf(call->text, REPLY_BYTES, "%s", es_last_detail());
    else if (es_print(call->text, REPLY_BYTES, reply) >= REPLY_BYTES)
        memcpy(call->text + strlen(call->text) - 3, "...", sizeof "...");
}

static es_err call_run(struct esi_query *q, const struct action *action, int64_t timeout_ms,
                       struct pending_call *call)
{
    call->server = action->pid;
    call->timeout_ms = timeout_ms;
    const es_err error = esi_query_delegate(
        q, (struct esi_delegation){call_make, call, sizeof *call, action->parsed.term, timeout_ms, true});
    if (error != ES_OK && error != ES_ETIMEOUT)
        return error;
    if (error == ES_ETIMEOUT)
        esi_query_fail(q, "%s has not replied: the node's schedulers are stuck, or the node is stopping",
                       action->process);
    else if (call->error == ES_ETIMEOUT)
        esi_query_fail(q, "%s has not replied within %lld ms: engset inspect shows what it does",
                       action->process, (long long)timeout_ms);
    else if (call->error == ES_ECLOSED)
        esi_query_fail(q, "the call to %s has failed: %.300s", action->process, call->text);
    else if (call->error != ES_OK)
        esi_query_fail(q, "%s", call->text);
    else
        esi_put_text(q, "reply", call->text);
    return ES_OK;
}

void esi_answer_call(struct esi_query *q)
{
    struct action action;
    const int64_t timeout_ms = esi_query_int(q, "timeout_ms", TIMEOUT_MS);
    if (timeout_ms < 0 || timeout_ms > TIMEOUT_MAX_MS) {
        esi_query_fail(q, "the timeout of a call must be between 0 and %d ms", TIMEOUT_MAX_MS);
        return;
    }
    if (!action_begin(q, "call", "term", "", &action))
        return;
    struct pending_call *call = calloc(1, sizeof *call);
    action_end(q, &action, call ? call_run(q, &action, timeout_ms, call) : ES_ENOMEM);
    free(call);
}
