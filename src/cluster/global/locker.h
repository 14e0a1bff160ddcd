/* cluster/global/locker.h - the process that locks the global names when two parts of a cluster meet.
 *
 * It gets these messages from global_name_server:
 *   {partner, Node, Locker, PeerTag, LocalTag}    Node has begun an exchange; Locker is its locker
 *   {cancel, Node, LocalTag, Message, Nodes}      the exchange has ended: casts Message (`none`: nothing) to
 *                                                 global_name_server at `Nodes`, then releases the lock
 *   {lock_set, Locker, IsSet, Known, LocalTag}    from the peer's locker
 * It reports a lock to global_name_server by the cast {lock_is_set, Node, LocalTag, LockId}. */
#ifndef CLUSTER_GLOBAL_LOCKER_H
#define CLUSTER_GLOBAL_LOCKER_H

#include <engset/term.h>

/* The main function of that process. `server` is the pid of global_name_server, to which it is linked. */
void esi_locker_main(es_term server);

#endif
