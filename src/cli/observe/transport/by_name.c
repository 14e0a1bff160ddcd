/* by_name.c - reaches a node by its name in a cluster. */
#include <engset.h>
#include <stdlib.h>
#include "cli/observe/transport/local_node.h"
#include "cli/observe/transport/transport.h"

ES_ATOMS(engset, watch, notsup, greeting);

struct by_name {
    const struct esi_target_options *options;
    es_atom node;
    es_pid watcher, relay;
    uint64_t secret;
};

/* Hands the relay's greeting to the thread, and lives as long as the session. */
static void watcher_main(void)
{
    es_term first, second, from, kept = es_none();
    es_receive
        es_case(ES_TUPLE(&first, &second))
            kept = es_keep(ES_TUPLE(first, second));
    for (;;)
        es_receive
            es_case_call(from, greeting)
                es_reply_to(from, kept);
}

/* Explains a failed call. Returns false. */
static bool name_fail(const struct by_name *n, es_err code, es_term reason, struct esi_target_error *error)
{
    const char *node = es_atom_text(n->node);
    char cause[sizeof error->text];
    es_bin text;
    if (code == ES_ETIMEOUT)
        return esi_target_lost(error, "%s has not replied in time: if its schedulers are stuck, give its pid",
                               node);
    if (es_match(reason, ES_TUPLE(es_am_error, &text)))
        return esi_target_lost(error, "%.*s", (int)text.size, (const char *)text.data);
    if (es_is(reason, notsup))
        return esi_target_lost(error, "%s takes only messages from other nodes: give its pid, on its host",
                               node);
    if (es_match(reason, ES_TUPLE(es_am_EXIT, ES_TUPLE(es_am_undef, ES_ANY))))
        return esi_target_lost(error, "%s cannot be watched: it runs no Engset", node);
    if (es_is(reason, es_am_system_limit) || es_match(reason, ES_TUPLE(es_am_EXIT, es_am_system_limit)))
        return esi_target_lost(error, "%s has run out of memory or processes: give its pid, on its host",
                               node);
    if (esi_local_node_take_warning(cause, sizeof cause))
        return esi_target_lost(error, "%s", cause);
    return esi_target_lost(
        error, "%s cannot be reached, or has ended. For a program that has joined no cluster, give its pid",
        node);
}

static bool name_connect(void *state, struct esi_target_error *error)
{
    struct by_name *n = state;
    es_term result = es_none();
    n->watcher = es_spawn(watcher_main);
    if (es_pid_is_none(n->watcher))
        return esi_target_lost(error, "%s", es_last_detail());
    es_err code = es_rpc(n->node, engset, watch, ES_LIST(n->watcher), n->options->timeout_ms, &result);
    if (code == ES_OK) {
        es_drop(result);
        result = es_none();
        code = es_try_call(n->watcher, greeting, n->options->timeout_ms, &result);
    }
    const bool is_connected = (code == ES_OK && es_match(result, ES_TUPLE(&n->relay, &n->secret))) ||
                              name_fail(n, code, result, error);
    es_drop(result);
    return is_connected;
}

static json_t *name_ask(void *state, struct esi_etf_packet request, int64_t timeout_ms, bool is_stop,
                        struct esi_target_error *error)
{
    const struct by_name *n = state;
    es_term result = es_none();
    es_bin bytes;
    json_t *reply = NULL;
    const es_err code = es_try_call(n->relay, ES_TUPLE(n->secret, es_bytes(request.bytes, request.size)),
                                    timeout_ms, &result);
    if (code == ES_OK && es_get_bin(result, &bytes))
        reply = esi_reply_decode(bytes.data, bytes.size, error);
    else if (is_stop &&
             (es_is(result, es_am_shutdown) || es_match(result, ES_TUPLE(es_am_nodedown, n->node))))
        reply = json_object();
    else
        name_fail(n, code, result, error);
    es_drop(result);
    return reply;
}

static void relay_await_main(es_term relay)
{
    es_pid pid = ES_NO_PID;
    es_get_pid(relay, &pid);
    es_monitor(pid);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

/* The relay lives until the node leaves its cluster. */
static void name_await_end(void *state)
{
    const struct by_name *n = state;
    (void)!es_wait_process(es_spawn(relay_await_main, n->relay), ES_INFINITY, NULL); /* it may have exited */
}

static void name_disconnect(void *state)
{
    struct by_name *n = state;
    if (!es_pid_is_none(n->watcher))
        (void)es_send_exit(n->watcher, es_am_shutdown); /* otherwise it ends with the command */
    n->watcher = ES_NO_PID;
}

static void *name_open(const struct esi_target_options *options, struct esi_target_error *error)
{
    struct by_name *n = malloc(sizeof *n);
    if (!n) {
        esi_target_lost(error, "there is no memory");
        return NULL;
    }
    *n = (struct by_name){.options = options};
    if (esi_local_node_ref(options, &n->node, error))
        return n;
    free(n);
    return NULL;
}

static void name_close(void *state)
{
    esi_local_node_unref();
    free(state);
}

const struct esi_transport esi_transport_by_name = {name_open,      name_connect,    name_ask,
                                                    name_await_end, name_disconnect, name_close};
