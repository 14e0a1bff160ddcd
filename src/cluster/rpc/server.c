/* server.c - the server rex, through which older nodes and C programs call functions here; and es_rpc(),
 * which calls rex at another node. */
#include <engset/call.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include "behaviour/retry.h"
#include "cluster/io/group_leader.h"
#include "cluster/rpc/export.h"
#include "cluster/rpc/server.h"
#include "cluster/security/messages_only.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"
#include "term/atom.h"
#include "term/compare.h"

ES_ATOMS(call, block_call, cast, features_request, features_reply, erpc, badrpc, rex, execute_call, answer,
         return_, erlang, spawn, system_info, version, user, notsup, sbcast, nonexisting_name);

enum { SPAWN_MS = 5000 };

/* A function that runs for a caller, in a process of its own. */
struct job {
    struct job *next;
    es_ref monitor;
    es_term from;
};

/* `argument` is {Call, Leader}. A leader that is not a pid, such as `user`, means stdout. */
static void job_main(es_term argument)
{
    es_pid leader;
    if (es_get_pid(es_tuple_get(argument, 1), &leader))
        esi_group_leader_set(leader);
    esi_export_main(es_tuple_get(argument, 0));
}

/* `request` is {call | block_call, Module, Function, Arguments, Leader}. */
static void job_start(struct job **jobs, es_term from, es_term request)
{
    es_term arguments, leader;
    es_atom module, function;
    if (!es_match(request, ES_TUPLE(call, &module, &function, &arguments, &leader)) &&
        !es_match(request, ES_TUPLE(block_call, &module, &function, &arguments, &leader)))
        return;
    if (esi_remote_only_messages) {
        ESI_RETRY(es_reply_to(from, ES_TUPLE(badrpc, notsup)));
        return;
    }
    struct job *job = es_alloc(sizeof *job);
    *job = (struct job){.next = *jobs, .from = es_keep(from)};
    es_literal what = ES_TUPLE(erpc, execute_call, ES_LIST(answer, module, function, arguments));
    if (es_pid_is_none(
            esi_spawn_unmarked(ES_WITH(.monitor = &job->monitor), job_main, ES_TUPLE(what, leader)))) {
        ESI_RETRY(es_reply_to(from, ES_TUPLE(badrpc, es_am_system_limit)));
        es_drop(job->from);
        es_free(job);
        return;
    }
    *jobs = job;
}

/* The process has ended with the result in its reason (export.c). */
static void job_finish(struct job **jobs, es_ref monitor, es_term reason)
{
    es_term value, stack;
    while (*jobs && !es_ref_equal((*jobs)->monitor, monitor))
        jobs = &(*jobs)->next;
    struct job *job = *jobs;
    if (!job)
        return;
    if (es_match(reason, ES_TUPLE(answer, return_, &value)))
        ESI_RETRY(es_reply_to(job->from, value));
    else if (es_match(reason, ES_TUPLE(answer, es_am_exit, &value)))
        ESI_RETRY(es_reply_to(job->from, ES_TUPLE(badrpc, ES_TUPLE(es_am_EXIT, value))));
    else if (es_match(reason, ES_TUPLE(answer, es_am_error, &value, &stack)))
        ESI_RETRY(es_reply_to(job->from, ES_TUPLE(badrpc, ES_TUPLE(es_am_EXIT, ES_TUPLE(value, stack)))));
    else
        ESI_RETRY(es_reply_to(job->from, ES_TUPLE(badrpc, ES_TUPLE(es_am_EXIT, reason))));
    *jobs = job->next;
    es_drop(job->from);
    es_free(job);
}

/* Like each reply, it does not wait for the connection: this server has other callers. */
static void reply_by_message(es_pid caller, es_literal message)
{
    ESI_RETRY(esi_remote_hooks.send_exempt(es_lend(caller), es_lend(message)));
}

/* Sends `message` to a registered process. If there is none, replies so to `caller` and returns false. */
static bool forward_to_name(es_pid caller, es_atom name, es_literal message)
{
    es_pid pid = es_whereis(name);
    if (es_pid_is_none(pid))
        reply_by_message(caller, ES_TUPLE(rex, esi_node_name(), ES_TUPLE(nonexisting_name, name)));
    else if (!esi_is_restricted(es_lend(message)))
        ESI_RETRY(es_send(pid, message));
    return !es_pid_is_none(pid);
}

void esi_rpc_server_main(es_term unused)
{
    struct job *jobs = NULL;
    es_term from, request, arguments, leader, reason, message;
    es_atom module, function, name;
    es_pid caller;
    es_ref monitor;
    (void)unused;
    for (;;)
        es_receive {
            es_case_call(from, &request)
                job_start(&jobs, from, request);
            es_case(ES_TUPLE(es_am_DOWN, &monitor, ES_ANY, ES_ANY, &reason))
                job_finish(&jobs, monitor, reason);
            es_case_when(ES_TUPLE(es_am_gen_cast, ES_TUPLE(cast, &module, &function, &arguments, &leader)),
                         !esi_remote_only_messages)
                esi_spawn_unmarked(NULL, job_main, ES_TUPLE(ES_TUPLE(module, function, arguments), leader));
            es_case(ES_TUPLE(&caller, ES_TUPLE(sbcast, &name, &message))) {
                if (forward_to_name(caller, name, ES_T(message)))
                    reply_by_message(caller, ES_TUPLE(rex, esi_node_name(), esi_node_name()));
            }
            es_case(ES_TUPLE(&caller, ES_TUPLE(es_am_send, &name, &message)))
                forward_to_name(caller, name, ES_TUPLE(caller, message));
            es_case(ES_TUPLE(&caller, features_request))
                reply_by_message(caller, ES_TUPLE(features_reply, esi_node_name(), ES_LIST(erpc)));
            es_case(ES_TUPLE(&caller, &request)) /* from erl_interface, which expects {rex, Value} */
                job_start(&jobs, es_lend(ES_TUPLE(caller, rex)), request);
            es_case(ES_ANY) {
            }
        }
}

/* ---- calls to other nodes ---- */

/* Returns true if sys:get_state() at `node` expects {ok, State}, as it does since OTP 26.1 (ERTS 14.1). */
static bool expects_wrapped_state(es_atom node)
{
    es_term found = es_none(), character, rest;
    int64_t value = 0, parts[2] = {0, 0};
    int at = 0;
    const es_err error = esi_rpc(node, erlang, system_info, es_lend(ES_LIST(version)), SPAWN_MS, &found);
    rest = error == ES_OK ? found : es_nil();
    while (at < 2 && es_get_cons(rest, &character, &rest) && es_get_int64(character, &value)) {
        if (value < '0' || value > '9' || parts[at] > 999)
            at++;
        else
            parts[at] = 10 * parts[at] + value - '0';
    }
    es_drop(found);
    return parts[0] > 14 || (parts[0] == 14 && parts[1] >= 1);
}

/* {From, State} */
static void reply_state_main(es_term argument)
{
    es_term from, state;
    es_pid caller;
    if (!es_match(argument, ES_TUPLE(&from, &state)) || !es_match(from, ES_TUPLE(&caller, ES_ANY)))
        return;
    if (expects_wrapped_state(esi_atom_of_index(caller.node)))
        ESI_RETRY(es_reply_to(from, ES_TUPLE(es_am_ok, state)));
    else
        ESI_RETRY(es_reply_to(from, state));
}

void esi_rpc_reply_state(es_term from, es_term state)
{
    es_spawn(reply_state_main, ES_TUPLE(from, state));
}

es_err esi_rpc(es_atom node, es_atom module, es_atom function, es_term arguments, int64_t timeout_ms,
               es_term *out)
{
    es_term result, reason;
    /* What the function prints comes to this node. */
    es_pid leader = es_whereis(user);
    es_literal printer = es_pid_is_none(leader) ? ES_T(user) : ES_T(leader);
    es_err error = es_try_call(ES_AT(rex, node), ES_TUPLE(call, module, function, arguments, printer),
                               timeout_ms, &result);
    if (error != ES_OK) {
        if (error == ES_ECLOSED)
            *out = result;
        return error;
    }
    *out = result;
    if (!es_match(result, ES_TUPLE(badrpc, &reason)))
        return ES_OK;
    *out = es_keep(reason);
    es_drop(result);
    return es_fail(ES_ECLOSED, "rpc: %s:%s/%lld has failed at %s", es_atom_text(module),
                   es_atom_text(function), (long long)es_list_length(arguments), es_atom_text(node));
}

es_err esi_spawn_at(es_atom node, es_atom module, es_atom function, es_term arguments, es_pid *out)
{
    es_term result = es_none();
    es_err error =
        esi_rpc(node, erlang, spawn, es_lend(ES_LIST(module, function, arguments)), SPAWN_MS, &result);
    if (error == ES_OK && !es_get_pid(result, out))
        error = es_fail(ES_EPROTO, "spawn_at: %s did not start a process", es_atom_text(node));
    es_drop(result);
    return error;
}
