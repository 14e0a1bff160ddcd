/* spawn_request.c - starts a process at the request of another node. */
#include "cluster/rpc/spawn_request.h"

#include <engset/match.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <engset/spawn.h>
#include "cluster/conn/control.h"
#include "cluster/conn/writer.h"
#include "cluster/io/group_leader.h"
#include "cluster/rpc/export.h"
#include "cluster/signal/deliver.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"
#include "term/atom.h"

ES_ATOMS(signal_, go, badopt, priority, fullsweep_after, min_heap_size, min_bin_vheap_size, max_heap_size,
         message_queue_data, async_dist, notsup);

enum { GO_MS = 10000, IS_LINKED = 1, IS_MONITORED = 2 };

/* The new process waits for `go`, since the reply to the request must be sent before any of its signals. */
static void spawned(es_term argument)
{
    es_term what;
    es_pid leader = ES_NO_PID;
    if (!es_match(argument, ES_TUPLE(&what, &leader)))
        es_exit(es_am_badarg);
    esi_group_leader_set(leader);
    es_receive {
        es_case(go) {
        }
        es_after(GO_MS)
            es_exit(es_am_noconnection);
    }
    esi_export_main(what);
}

/* Returns the flags for these options; < 0: one is unknown. */
static int flags_of(es_term options)
{
    int flags = 0;
    for (es_term option, rest; es_get_cons(options, &option, &rest); options = rest) {
        es_atom name;
        if (es_is(option, es_am_link))
            flags |= IS_LINKED;
        else if (es_is(option, es_am_monitor) || es_match(option, ES_TUPLE(es_am_monitor, ES_ANY)))
            flags |= IS_MONITORED;
        else if (!es_match(option, ES_TUPLE(&name, ES_ANY)) ||
                 !(es_atom_equal(name, priority) || es_atom_equal(name, fullsweep_after) ||
                   es_atom_equal(name, min_heap_size) || es_atom_equal(name, min_bin_vheap_size) ||
                   es_atom_equal(name, max_heap_size) || es_atom_equal(name, message_queue_data) ||
                   es_atom_equal(name, async_dist)))
            return -1;
    }
    return flags;
}

static const char *answer(const struct esi_peer *peer, es_ref ref, es_pid to, int flags, es_literal result)
{
    es_err error = esi_writer_notify(
        peer->conn, ES_TUPLE(signal_, ES_TUPLE(ESI_CONTROL_SPAWN_REPLY, ref, to, flags, result)));
    return error == ES_OK ? NULL : "no memory";
}

const char *esi_spawn_requested(struct esi_peer *peer, es_term control, es_term arguments)
{
    es_ref ref;
    es_pid from, leader = ES_NO_PID;
    es_atom module, function;
    int64_t arity;
    if (!es_get_ref(es_tuple_get(control, 1), &ref) || !es_get_pid(es_tuple_get(control, 2), &from) ||
        from.node != esi_atom_index(peer->node) ||
        !es_match(es_tuple_get(control, 4), ES_TUPLE(&module, &function, &arity)) ||
        es_list_length(arguments) != arity)
        return "invalid distribution message";
    es_get_pid(es_tuple_get(control, 3), &leader);
    int flags = flags_of(es_tuple_get(control, 5));
    if (esi_remote_only_messages || peer->child)
        return answer(peer, ref, from, 0, ES_T(notsup));
    if (flags < 0)
        return answer(peer, ref, from, 0, ES_T(badopt));
    es_pid pid = esi_spawn_unmarked(NULL, spawned, ES_TUPLE(ES_TUPLE(module, function, arguments), leader));
    if (es_pid_is_none(pid))
        return answer(peer, ref, from, 0, ES_T(es_am_system_limit));
    es_err error = flags & IS_LINKED ? esi_deliver_link(peer->conn, from, pid.id) : ES_OK;
    if (error == ES_OK && (flags & IS_MONITORED))
        error = esi_deliver_monitor(peer->conn, from, es_lend(pid), ref);
    const char *fault = error == ES_OK ? answer(peer, ref, from, flags, ES_T(pid)) : "no memory";
    es_send(pid, go); /* without memory the process gives up */
    return fault;
}
