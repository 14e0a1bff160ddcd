/* resolve.c - merges the global names of two parts of a cluster, and resolves conflicts. */
#include "cluster/global/resolve.h"

#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <engset/send.h>
#include <engset/spawn.h>
#include "behaviour/retry.h"
#include "cluster/rpc/export.h"
#include "term/atom.h"
#include "term/compare.h"

ES_ATOMS(exchange_ops, insert, delete_, global, resolve_it, none_, random_exit_name, random_notify_name,
         notify_all_name, global_name_conflict);

enum { RESOLVE_MS = 60000 };

/* ---- the resolver process ---- */

static es_atom node_of(es_pid pid)
{
    return pid.node ? esi_atom_of_index(pid.node) : es_node_name();
}

/* Runs the method that is registered in the local part of the cluster, at the node of its process. */
static void decide(es_builder *ops, es_builder *resolved, es_term conflict)
{
    es_term name, peer_method, local_method, answer = es_none();
    es_pid peer, local;
    if (!es_match(conflict, ES_TUPLE(&name, &peer, &peer_method, &local, &local_method)))
        return;
    es_err error = es_rpc(node_of(local), global, resolve_it, ES_LIST(local_method, name, peer, local),
                          RESOLVE_MS, &answer);
    if (error != ES_OK || es_equal(answer, es_lend(peer))) {
        es_build(ops, ES_TUPLE(insert, ES_TUPLE(name, peer, peer_method)));
    } else if (es_equal(answer, es_lend(local))) {
        es_build(resolved, ES_TUPLE(insert, ES_TUPLE(name, local, local_method)));
    } else {
        es_build(ops, ES_TUPLE(delete_, name));
        es_build(resolved, ES_TUPLE(delete_, name));
    }
    es_drop(answer);
}

/* {Server, Node, Tag, Ops, Conflicts} */
static void resolver(es_term argument)
{
    es_pid server;
    es_atom node;
    int64_t tag;
    es_term op, ops, conflicts;
    es_builder *local = es_builder_new(), *peer = es_builder_new();
    if (!es_match(argument, ES_TUPLE(&server, &node, &tag, &ops, &conflicts)))
        return;
    es_build_list(local);
    es_build_list(peer);
    while (es_get_cons(ops, &op, &ops))
        es_build(local, op);
    while (es_get_cons(conflicts, &op, &conflicts))
        decide(local, peer, op);
    es_build_end(local);
    es_build_end(peer);
    es_term local_ops = es_builder_finish(local), peer_ops = es_builder_finish(peer);
    ESI_RETRY(
        es_send(server, ES_TUPLE(es_am_gen_cast, ES_TUPLE(exchange_ops, node, tag, local_ops, peer_ops))));
}

es_pid esi_resolve_start(const struct esi_names *names, es_atom node, int64_t tag, es_term peer_names)
{
    es_builder *ops = es_builder_new(), *conflicts = es_builder_new();
    bool decides = es_compare(es_from_atom(es_node_name()), es_from_atom(node)) < 0;
    es_term entry, name, method, local_method = es_none();
    es_pid peer;
    es_build_list(ops);
    es_build_list(conflicts);
    while (es_get_cons(peer_names, &entry, &peer_names)) {
        if (!es_match(entry, ES_TUPLE(&name, &peer, &method)))
            continue;
        es_pid local = esi_names_find(names, name, &local_method);
        if (es_pid_is_none(local))
            es_build(ops, ES_TUPLE(insert, entry));
        else if (!es_pid_equal(local, peer) && decides)
            es_build(conflicts, ES_TUPLE(name, peer, method, local, local_method));
    }
    es_build_end(ops);
    es_build_end(conflicts);
    es_term known = es_builder_finish(ops), asked = es_builder_finish(conflicts);
    es_pid pid = es_spawn(resolver, ES_TUPLE(es_self(), node, tag, known, asked));
    if (es_pid_is_none(pid))
        es_exit(es_am_system_limit); /* the exchange would never end */
    es_drop(known);
    es_drop(asked);
    return pid;
}

/* ---- the methods ---- */

/* Runs an exported function as the method. Its result is the pid that keeps the name, or `none`. */
static es_term run_method(es_term module, es_term function, es_term name, es_pid a, es_pid b)
{
    es_atom module_name, function_name;
    es_term result = es_none();
    if (!es_get_atom(module, &module_name) || !es_get_atom(function, &function_name) ||
        !esi_export_run(module_name, function_name, es_lend(ES_LIST(name, a, b)), &result))
        return es_from_atom(none_);
    return es_keep(result);
}

/* [Method, Name, Pid, Pid]. Erlang's own methods keep the process whose node is first in the order of terms.
 * If the other process is killed, the name is logged. */
static es_term resolve(es_term arguments)
{
    es_term method, name;
    es_pid a, b;
    if (!es_match(arguments, ES_LIST(&method, &name, &a, &b)) || !esi_is_box(method.w, ESI_EXPORT))
        es_exit(es_am_badarg);
    const uint64_t *words = esi_box(method.w);
    es_term module = {words[1]}, function = {words[2]};
    bool is_in_order = es_compare(es_from_atom(node_of(a)), es_from_atom(node_of(b))) < 0;
    es_pid winner = is_in_order ? a : b, loser = is_in_order ? b : a;
    if (!es_is(module, global))
        return run_method(module, function, name, a, b);
    if (es_is(function, random_notify_name)) {
        es_send(loser, ES_TUPLE(global_name_conflict, name));
    } else if (es_is(function, notify_all_name)) {
        es_send(a, ES_TUPLE(global_name_conflict, name, b));
        es_send(b, ES_TUPLE(global_name_conflict, name, a));
        return es_from_atom(none_);
    } else {
        char text[128];
        es_print(text, sizeof text, name);
        es_log(ES_LOG_WARNING, "two parts of the cluster have the global name %s: one process is killed",
               text);
        es_send_exit(loser, es_am_kill);
    }
    return es_keep(winner);
}
ES_EXPORT(global, resolve_it, 4, resolve);
