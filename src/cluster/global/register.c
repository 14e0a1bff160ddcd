/* register.c - registers, unregisters and finds global names, and implements es_global_sync(). */
#include "cluster/global/register.h"

#include <engset/call.h>
#include <engset/cluster.h>
#include <engset/global.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/request.h>
#include <engset/send.h>
#include "behaviour/retry.h"
#include "cluster/global/names.h"
#include "cluster/global/transaction.h"
#include "cluster/node/identity.h"
#include "platform/clock.h"

ES_ATOMS(global, global_name_server, global_registrar, register_, unregister, where, random_exit_name,
         withdraw, await_sync, node_discovery);

/* ---- the process global_registrar ---- */

/* Locks the names at all nodes. While another node holds the lock, retries with random, growing pauses.
 * Returns false at the deadline. */
static bool begin(es_term id, int64_t deadline_ns, es_term *nodes)
{
    enum { FIRST_MS = 125, BACKOFF_MAX_MS = 8000 };
    for (int64_t backoff_ms = FIRST_MS; es_now_ns() < deadline_ns;
         backoff_ms = backoff_ms < BACKOFF_MAX_MS ? 2 * backoff_ms : backoff_ms) {
        if (esi_transaction_begin(id, (es_atom){0}, nodes))
            return true;
        const int64_t pause_ms = 1 + (int64_t)(es_random() % (uint64_t)backoff_ms);
        const int64_t left_ms = (deadline_ns - es_now_ns()) / ESI_NS_PER_MS;
        const int64_t limit_ms = left_ms > 0 ? left_ms : 1;
        es_sleep(pause_ms < limit_ms ? pause_ms : limit_ms);
    }
    return false;
}

/* Makes a change at all nodes. `*is_made` is false if the name is taken, or the process has another. Returns
 * false at the deadline. */
static bool change(es_term request, int64_t deadline_ns, bool *is_made)
{
    es_literal id = ES_TUPLE(global, es_self());
    es_term nodes, name;
    es_pid pid;
    if (!begin(es_lend(id), deadline_ns, &nodes))
        return false;
    *is_made = true;
    if (es_match(request, ES_TUPLE(register_, &name, &pid, ES_ANY)))
        es_ask(global_name_server, ES_TUPLE(where, name, pid), ES_INFINITY, is_made);
    if (*is_made)
        es_drop(es_multi_call(nodes, global_name_server, request, ES_INFINITY));
    esi_transaction_end(es_lend(id), nodes);
    return true;
}

/* Undoes the registration `request`, whose caller has got ES_ETIMEOUT. */
static void undo_registration(es_term request)
{
    es_term name;
    es_pid pid;
    bool is_made;
    if (es_match(request, ES_TUPLE(register_, &name, &pid, ES_ANY)) &&
        es_pid_equal(esi_global_whereis(name), pid))
        change(es_lend(ES_TUPLE(unregister, name)), INT64_MAX, &is_made);
}

void esi_global_registrar_main(es_term unused)
{
    es_term from, request;
    int64_t deadline_ns, made_ns = 0; /* the deadline of the last timed change, which identifies it */
    bool is_made;
    (void)unused;
    for (;;)
        es_receive {
            es_case_call(from, ES_TUPLE(&request, &deadline_ns)) {
                const bool is_done = change(request, deadline_ns, &is_made),
                           is_late = es_now_ns() >= deadline_ns;
                if (is_done && !is_late)
                    ESI_RETRY(es_reply_to(from, is_made));
                if (is_done && is_made && is_late)
                    undo_registration(request);
                else if (is_done && is_made && deadline_ns != INT64_MAX)
                    made_ns = deadline_ns;
            }
            es_case(ES_TUPLE(withdraw, &request, made_ns)) /* the answer was on its way at the deadline */
                undo_registration(request);
            es_case(ES_ANY) {
            }
        }
}

/* ---- the public functions ---- */

/* Returns INT64_MAX if there is no deadline. */
static int64_t register_deadline(int64_t timeout_ms)
{
    const int64_t now_ns = es_now_ns();
    return timeout_ms == ES_INFINITY || timeout_ms > (INT64_MAX - now_ns) / ESI_NS_PER_MS
               ? INT64_MAX
               : now_ns + timeout_ms * ESI_NS_PER_MS;
}

/* Sends {Request, DeadlineNs}. */
static es_err ask(es_atom server, es_term request, int64_t deadline_ns, bool *may)
{
    const int64_t left_ns = deadline_ns - es_now_ns();
    const int64_t timeout_ms = deadline_ns == INT64_MAX ? ES_INFINITY
                               : left_ns > 0            ? left_ns / ESI_NS_PER_MS + 1
                                                        : 1;
    es_err error = es_try_ask(server, ES_TUPLE(request, deadline_ns), timeout_ms, may);
    if (error == ES_ETIMEOUT)
        return es_fail(error, "global names: another node did not respond in time, or holds the lock");
    return error == ES_ECLOSED ? es_fail(ES_ECLOSED, "global names: this node is not in a cluster") : error;
}

es_err es_global_sync(int64_t timeout_ms)
{
    bool is_done;
    if (timeout_ms < 0 && timeout_ms != ES_INFINITY)
        return es_fail(ES_EINVAL, "global names: the timeout is negative");
    const int64_t deadline_ns = register_deadline(timeout_ms);
    const es_err error = ask(node_discovery, es_from_atom(await_sync), deadline_ns, &is_done);
    if (error != ES_OK && error != ES_ECLOSED) /* a program need not use es_discover() */
        return error;
    return ask(global_name_server, es_from_atom(await_sync), deadline_ns, &is_done);
}

es_err esi_global_register(es_term name, es_pid pid, const es_global_options *options)
{
    const es_atom module = options && options->module.w ? options->module : global;
    const es_atom function = options && options->function.w ? options->function : random_exit_name;
    /* fun Module:Function/3 */
    const uint64_t method[] = {ESI_HEADER(ESI_EXPORT, 3), module.w, function.w, esi_word_of_small(3)};
    bool may = false;
    const int64_t timeout_ms = options && options->timeout_ms ? options->timeout_ms : ES_INFINITY;
    if (es_pid_is_none(pid) || (timeout_ms < 0 && timeout_ms != ES_INFINITY))
        return es_fail(ES_EINVAL, "global names: the pid is ES_NO_PID, or the timeout is negative");
    const int64_t deadline_ns = register_deadline(timeout_ms);
    es_literal request = ES_TUPLE(register_, name, pid, (es_term){esi_word_of_box(method)});
    es_err error = ask(global_registrar, es_lend(request), deadline_ns, &may);
    if (error == ES_ETIMEOUT)
        (void)!es_send(global_registrar, ES_TUPLE(withdraw, request, deadline_ns));
    return error == ES_OK && !may
               ? es_fail(ES_ETAKEN, "global names: the name is taken, or the process has another one")
               : error;
}

es_err esi_global_unregister(es_term name)
{
    bool may;
    return ask(global_registrar, es_lend(ES_TUPLE(unregister, name)), INT64_MAX, &may);
}

es_pid esi_global_whereis(es_term name)
{
    /* After es_node_leave() the server may still be ending. */
    return esi_is_member ? esi_replica_first(ESI_NAMES_REPLICA, name, "global_whereis") : ES_NO_PID;
}
