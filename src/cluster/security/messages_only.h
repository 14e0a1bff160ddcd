/* cluster/security/messages_only.h - decides which messages of other nodes are dropped when
 * es_join_options.messages_only is set. */
#ifndef CLUSTER_SECURITY_MESSAGES_ONLY_H
#define CLUSTER_SECURITY_MESSAGES_ONLY_H

#include <engset/match.h>
#include <stdatomic.h>
#include "proc/node/hooks.h"

/* Returns true if `message`, which comes from another node, must be dropped. Supervisors, `sys` and rex
 * decide by the caller that a request names, so it may not name a process of this node. Nor may a message
 * pretend to be an exit signal. */
static inline bool esi_is_restricted(es_term message)
{
    es_pid caller;
    /* relaxed: it publishes no other data. */
    if (__builtin_expect(!atomic_load_explicit(&esi_remote_only_messages, memory_order_relaxed), 1))
        return false;
    es_term first = es_tuple_get(message, 0);
    if (es_tuple_size(message) != 3)
        return false;
    if (!es_is(first, es_am_system) && !es_is(first, es_am_gen_call))
        return es_is(first, es_am_EXIT);
    return !es_get_pid(es_tuple_get(es_tuple_get(message, 1), 0), &caller) || !caller.node;
}

#endif
