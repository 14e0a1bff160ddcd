/* message_policy.c - what an isolated child may send, and to whom: to processes of the node, not to those of
 * other nodes. It may send messages and make calls. It reaches no process that the library has marked as its
 * own, and no supervisor but for the answer to its own heartbeat. It cannot pretend that a signal or a
 * request of `sys` came. */
#include "isolate/isolate.h"

#include "proc/node/hooks.h"
#include "proc/process/process.h"
#include "proc/process/table.h"

ES_ATOMS(heartbeat);

/* NULL: `id` has ended, or is not complete yet. acquire: pairs with esi_inbox_open(), so that the mark is
 * that of `id` and not of the process that had the slot before. */
static struct esi_process *policy_find(uint64_t id)
{
    struct esi_process *p = id ? esi_process_slot(id) : NULL;
    if (!p || !esi_process_is(p, id))
        return NULL;
    return atomic_load_explicit(&p->inbox, memory_order_acquire) == ESI_INBOX_CLOSED ? NULL : p;
}

bool esi_isolated_may_send(es_pid child, es_term to, es_term message, es_pid *receiver)
{
    es_pid pid = ES_NO_PID;
    es_ref ref;
    es_atom name;
    es_term first = es_tuple_get(message, 0);
    *receiver = ES_NO_PID;
    if (es_get_ref(to, &ref))
        return true; /* the owner of the alias has given it to the child */
    if (es_get_atom(to, &name))
        pid.id = esi_id_by_name(name);
    else if (!es_get_pid(to, &pid))
        return false;
    if (pid.node || es_is(first, es_am_system) || es_is(first, es_am_EXIT) || es_is(first, es_am_DOWN))
        return false;
    struct esi_process *p = policy_find(pid.id);
    if (!p)
        return true;
    /* relaxed: policy_find() has ordered the mark, and a supervisor sets its flags before it starts a
     * child. */
    const bool is_marked = atomic_load_explicit(&p->origin, memory_order_relaxed) & ESI_ORIGIN_MARKED;
    const bool is_supervisor = atomic_load_explicit(&p->flags, memory_order_relaxed) &
                               (ESI_FLAG_DECIDES | ESI_FLAG_HEEDS_PARENT | ESI_FLAG_HEEDS_NODE);
    if (is_marked || (is_supervisor && !es_match(first, ES_TUPLE(heartbeat, child))))
        return false;
    *receiver = pid;
    return true;
}
