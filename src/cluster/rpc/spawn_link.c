/* spawn_link.c - es_spawn_link_at(): another node starts a process that is linked to the caller from its
 * beginning. */
#include <engset/cluster.h>

#include <engset/link.h>
#include <engset/match.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include "cluster/conn/control.h"
#include "cluster/conn/setup.h"
#include "cluster/conn/writer.h"
#include "cluster/rpc/export.h"
#include "cluster/signal/deliver.h"
#include "proc/process/process.h"
#include "term/atom.h"
#include "term/compare.h"

ES_ATOMS(signal_, spawn_reply, user);

/* As in Erlang the caller gets a pid, and then the exit signal `noconnection` from it. */
static void spawn_link_fail(es_atom node, es_pid *out)
{
    *out = (es_pid){es_random() >> 32, esi_atom_index(node), 0};
    (void)!esi_deliver_exit_sent(*out, es_self().id,
                                 es_from_atom(es_am_noconnection)); /* without memory the caller ends, too */
}

static es_err spawn_link_ask(es_pid connection, es_ref request, es_atom module, es_atom function,
                             es_term arguments)
{
    es_pid leader = es_whereis(user);
    es_literal what = ES_TUPLE(module, function, es_list_length(arguments));
    return esi_writer_notify(
        connection, ES_TUPLE(signal_,
                             ES_TUPLE(ESI_CONTROL_SPAWN_REQUEST, request, es_self(),
                                      es_pid_is_none(leader) ? es_self() : leader, what, ES_LIST(es_am_link)),
                             arguments));
}

es_err esi_spawn_link_at(es_atom node, es_atom module, es_atom function, es_term arguments, es_pid *out)
{
    es_atom reason;
    es_err error = ES_OK;
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "spawn_link_at: the caller is not a process");
    if (esi_node_is_here(node)) {
        *out =
            esi_spawn_unmarked(ES_WITH(.link = true), esi_export_main, ES_TUPLE(module, function, arguments));
        return es_pid_is_none(*out) ? es_last_error() : ES_OK;
    }
    es_pid connection = esi_connection_to(node);
    es_ref request = es_make_ref(), monitor = es_monitor(connection);
    error =
        es_pid_is_none(connection) ? ES_OK : spawn_link_ask(connection, request, module, function, arguments);
    if (error == ES_OK)
        es_receive {
            es_case(ES_TUPLE(spawn_reply, request, out)) {
            }
            es_case(ES_TUPLE(spawn_reply, request, &reason))
                error = es_fail(ES_ECLOSED, "spawn_link_at: %s did not start a process: %s",
                                es_atom_text(node), es_atom_text(reason));
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                spawn_link_fail(node, out);
        }
    es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    return error;
}
