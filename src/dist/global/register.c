/* register.c - registers global names at all nodes: es_global_register() and the functions beside it. */
#include "dist/global/register.h"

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
#include "dist/global/transaction.h"

ES_ATOMS(global, global_name_server, global_registrar, register_, unregister, where, random_exit_name,
         withdraw, await_sync);

enum { NS_PER_MS = 1000000 };

/* ---- the process global_registrar ---- */

/* Locks the names at all nodes. Another node may have them locked: tries again after a random time, which
 * grows. False: the time is over. */
static bool begin(es_term id, int64_t deadline_ns, es_term *nodes)
{
    enum { FIRST_MS = 125, MOST_MS = 8000 };
    for (int64_t most_ms = FIRST_MS; es_now_ns() < deadline_ns;
         most_ms = most_ms < MOST_MS ? 2 * most_ms : most_ms) {
        if (esi_transaction_begin(id, (es_atom){0}, nodes))
            return true;
        const int64_t pause_ms = 1 + (int64_t)(es_random() % (uint64_t)most_ms),
                      left_ms = (deadline_ns - es_now_ns()) / NS_PER_MS;
        es_sleep(pause_ms < left_ms ? pause_ms : left_ms > 0 ? left_ms : 1);
    }
    return false;
}

/* Makes a change at all nodes. `*is_made`: the names allow it. False: the time is over. */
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

void esi_registrar_of_names_main(es_term unused)
{
    es_term from, request, name;
    es_pid pid;
    int64_t deadline_ns;
    bool is_made;
    (void)unused;
    for (;;)
        es_receive {
            es_case_call(from, ES_TUPLE(&request, &deadline_ns)) {
                if (change(request, deadline_ns, &is_made))
                    ESI_RETRY(es_reply_to(from, is_made));
            }
            es_case(ES_TUPLE(withdraw, &name, &pid)) {
                if (es_pid_equal(esi_global_whereis(name), pid))
                    change(es_lend(ES_TUPLE(unregister, name)), INT64_MAX, &is_made);
            }
            es_case(ES_ANY) {
            }
        }
}

/* ---- the public functions ---- */

/* INT64_MAX: there is none. */
static int64_t register_deadline(int64_t timeout_ms)
{
    const int64_t now_ns = es_now_ns();
    return timeout_ms == ES_INFINITY || timeout_ms > (INT64_MAX - now_ns) / NS_PER_MS
               ? INT64_MAX
               : now_ns + timeout_ms * NS_PER_MS;
}

static es_err ask(es_atom server, es_term request, int64_t timeout_ms, bool *may)
{
    if (timeout_ms < 0 && timeout_ms != ES_INFINITY)
        return es_fail(ES_EINVAL, "global names: the timeout is negative");
    es_err error = es_try_ask(server, ES_TUPLE(request, register_deadline(timeout_ms)), timeout_ms, may);
    if (error == ES_ETIMEOUT)
        return es_fail(error, "global names: another node has not answered within %lld ms, or holds the lock",
                       (long long)timeout_ms);
    return error == ES_ECLOSED ? es_fail(ES_ECLOSED, "global names: this node is in no cluster") : error;
}

es_err es_global_sync(int64_t timeout_ms)
{
    bool is_done;
    return ask(global_name_server, es_from_atom(await_sync), timeout_ms, &is_done);
}

es_err esi_global_register(es_term name, es_pid pid, const es_global_options *options)
{
    const es_atom module = options && options->module.w ? options->module : global;
    const es_atom function = options && options->function.w ? options->function : random_exit_name;
    /* fun Module:Function/3 */
    const uint64_t method[] = {ESI_HEADER(ESI_EXPORT, 3), module.w, function.w, esi_word_of_small(3)};
    bool may = false;
    const int64_t timeout_ms = options && options->timeout_ms ? options->timeout_ms : ES_INFINITY;
    const bool had_name = timeout_ms != ES_INFINITY && es_pid_equal(esi_global_whereis(name), pid);
    es_err error =
        ask(global_registrar, es_lend(ES_TUPLE(register_, name, pid, (es_term){esi_word_of_box(method)})),
            timeout_ms, &may);
    if (error == ES_ETIMEOUT && !had_name) /* a registration that has begun goes on */
        (void)!es_send(global_registrar, ES_TUPLE(withdraw, name, pid));
    return error == ES_OK && !may
               ? es_fail(ES_ETAKEN, "global names: the name is taken, or the process has another one")
               : error;
}

es_err esi_global_unregister(es_term name)
{
    bool may;
    return ask(global_registrar, es_lend(ES_TUPLE(unregister, name)), ES_INFINITY, &may);
}

es_pid esi_global_whereis(es_term name)
{
    es_pid pid = ES_NO_PID;
    es_term answer = es_none();
    if (es_try_call(global_name_server, ES_TUPLE(where, name), ES_INFINITY, &answer) == ES_OK)
        es_get_pid(answer, &pid);
    es_drop(answer);
    return pid;
}
