/* cluster/global/locker.h - the process that locks the global names when two parts of a cluster meet.
 *
 * It gets these messages from global_name_server:
 *   {partner, Node, Locker, HisTag, MyTag}        `node` has begun an exchange; `Locker` is its locker
 *   {cancel, Node, MyTag, Message, Nodes}         the exchange has ended: casts Message (`none`: nothing) to
 *                                                 global_name_server at `Nodes`, then releases the lock
 *   {lock_set, Locker, IsSet, Known, MyTag}       from the other locker
 * and tells it of a lock by the cast {lock_is_set, Node, MyTag, LockId}. */
#ifndef CLUSTER_GLOBAL_LOCKER_H
#define CLUSTER_GLOBAL_LOCKER_H

#include <engset/term.h>

/* The function of that process. `server` is the pid of global_name_server, to which it is linked. */
void esi_locker_main(es_term server);

#endif
