/* entity/store/writer.h - the processes that load and write the rows of a service. The model is models/entity.pml.
 *
 * Each has one connection, and serves a fixed part of the shards. The writes that wait share one commit.
 *
 * I1  Before the first request under a lease, a writer raises the shard's fence, and then finds the lease held.
 * I2  It does so again after a commit with an unknown outcome, and after a write that was refused for its fence.
 * I3  A load sees each write that was asked for before it, unless that write will never be committed.
 * I4  Each request is answered within a bounded time, also while the store is down. */
#ifndef ENTITY_STORE_WRITER_H
#define ENTITY_STORE_WRITER_H

#include "entity/store/choose.h"

/* Chooses the store for `database`, which may be NULL, and starts the writers, linked to the caller. They end
 * with it. It fails, with a detail, if the store refuses the service or cannot serve `node_count` nodes. A store
 * that is down is no error; if it refuses later, a writer ends with {bad_service, Text}. Call from: the service's
 * process. */
ES_CHECKED es_err esi_writers_start(struct esi_entities *service, const char *database, int node_count);

/* Returns whether a writer cannot reach the store, and then writes the cause to `text`. Any thread. */
bool esi_writers_are_failing(struct esi_entities *service, char *text, size_t size);

/* Returns the writer of `shard`. It answers these calls, where Number is that of the shard's lease, and Key and
 * Row are binaries:
 *   {load, Shard, Number, Key}                 {ok, Version, Row} | {not_done, Text}; Version 0: there is no row
 *   {write, Shard, Number, Key, Version, Row}  ok | {not_done, Text} | {unknown, Text}; Version is the old one
 * Ask for each request: while the store is down, the pid is another. Any thread. */
es_pid esi_writer_of(struct esi_entities *service, int32_t shard);

#endif
