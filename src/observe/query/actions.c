/* actions.c - the queries that change the node: `call`, `send`, `kill` and `stop`. Each is logged with who
 * asked. The log does not show requests and messages, which may be secret. */
#include <engset/link.h>
#include <engset/proc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/list.h"
#include "base/log.h"
#include "base/uninterrupted.h"
#include "observe/queries.h"
#include "platform/clock.h"
#include "proc/node/stop_signal.h"
#include "term/parse.h"

enum {
    TIMEOUT_MS = 5000,
    TIMEOUT_MAX_MS = 3600000,
    GRACE_MS = 1000,
    POLL_MAX_MS = 50,
    REPLY_BYTES = 64 << 10
};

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

/* ---- call ----
 * es_try_call() would wait for a scheduler without a limit. So a process makes the call, and the query's
 * thread may leave before it. */

struct pending_call {
    struct esi_list in_list;
    int64_t number;
    bool is_done;
    es_err error;
    char text[REPLY_BYTES]; /* the reply, or why there is none */
};

/* Guards the list and its calls. */
static pthread_mutex_t calls_lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_list calls = {&calls, &calls};
static int64_t call_count;

static void call_main(es_term arguments)
{
    int64_t number, timeout_ms;
    es_pid server;
    es_term request, reply = es_none();
    if (!es_match(arguments, ES_TUPLE(&number, &server, &request, &timeout_ms)))
        return;
    es_label("engset call");
    char *text = es_alloc(REPLY_BYTES);
    const es_err error = es_try_call(server, request, timeout_ms, &reply);
    if (error != ES_OK && error != ES_ECLOSED)
        (void)snprintf(text, REPLY_BYTES, "%s", es_last_detail());
    else if (es_print(text, REPLY_BYTES, reply) >= REPLY_BYTES)
        memcpy(text + strlen(text) - 3, "...", sizeof "...");
    const uint32_t before = esi_uninterrupted_lock(&calls_lock);
    ESI_LIST_EACH(node, &calls)
    {
        struct pending_call *call = ESI_CONTAINER_OF(node, struct pending_call, in_list);
        if (call->number != number)
            continue;
        memcpy(call->text, text, strlen(text) + 1);
        call->error = error;
        call->is_done = true;
    }
    esi_uninterrupted_unlock(&calls_lock, before);
}

/* Waits for the end of the process that calls, and kills it if the time is over or the watcher has gone. */
static void call_wait(struct esi_query *q, es_pid caller, int64_t timeout_ms)
{
    const int64_t deadline_ns = es_now_ns() + (timeout_ms + GRACE_MS) * ESI_NS_PER_MS;
    es_info info;
    for (int64_t poll_ms = 1; es_process_info(caller, &info); poll_ms += poll_ms < POLL_MAX_MS) {
        if (es_now_ns() >= deadline_ns || !esi_query_sleep(q, poll_ms)) {
            (void)es_send_exit(caller, es_am_kill); /* otherwise its timeout ends it */
            return;
        }
    }
}

static es_err call_run(struct esi_query *q, const struct action *action, int64_t timeout_ms,
                       struct pending_call *call)
{
    pthread_mutex_lock(&calls_lock);
    call->number = ++call_count;
    esi_list_push_back(&calls, &call->in_list);
    pthread_mutex_unlock(&calls_lock);

    const es_pid caller =
        es_spawn(call_main, ES_TUPLE(call->number, action->pid, action->parsed.term, timeout_ms));
    if (!es_pid_is_none(caller))
        call_wait(q, caller, timeout_ms);

    pthread_mutex_lock(&calls_lock);
    esi_list_remove(&call->in_list);
    pthread_mutex_unlock(&calls_lock);

    if (es_pid_is_none(caller))
        return es_last_error();
    if (!call->is_done)
        esi_query_fail(q, "%s has not replied: the node's schedulers are stuck, or the node stops",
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
        esi_query_fail(q, "the timeout of a call is between 0 and %d ms", TIMEOUT_MAX_MS);
        return;
    }
    if (!action_begin(q, "call", "term", "", &action))
        return;
    struct pending_call *call = calloc(1, sizeof *call);
    action_end(q, &action, call ? call_run(q, &action, timeout_ms, call) : ES_ENOMEM);
    free(call);
}
