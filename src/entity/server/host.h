/* entity/server/host.h - the process that has the entities of one service on this node. Its shard hosts
 * (shard_host.h) start and stop them.
 *
 * The service's process sends it
 *   {open, Shard, Number}    this node has the lease Number, as the record says already
 *   {close, Shard, Number}   start no more entities; let those that run finish their writes, and stop them. They
 *                            are killed when the lease ends, or when none has made progress for .shutdown_ms
 * and gets {closed, Shard, Number} when none is left. Only then it gives up the lease.
 *
 * A writer sends it {reload, Shard}: stop the entities, whose rows may have gone back in time.
 *
 * The local call `leave` precedes es_node_leave(). Until then the host carries out no more calls of other
 * nodes. It answers {ok, ok} when those under way are answered, and their nodes know that it has handled no
 * others. */
#ifndef ENTITY_SERVER_HOST_H
#define ENTITY_SERVER_HOST_H

#include "entity/shard/record.h"

/* Starts the host, linked to the caller. All entities end with it. Errors have a detail. Call from: the service's
 * process. */
ES_CHECKED es_err esi_host_start(struct esi_entities *service, es_pid *out);

/* Unlinks and stops the host, after its shards are closed. It first answers the calls of other nodes that are under
 * way, and tells these nodes that it has handled no others. Waits at most 3 s. Call from: the service's process. */
void esi_host_stop(es_pid host);

#endif
