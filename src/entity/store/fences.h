/* entity/store/fences.h - the fencing tokens of a writer's shards, and the check that the store still has what it has
 * confirmed. Process only.
 *
 * After a failover to an asynchronous standby, or from a backup, a store goes back to an earlier point of its log. So
 * one witness for each shard is enough: the last row that was written behind its fence, or else the fence itself. If
 * that is there, so is all that the shard's entities have loaded or written. If it is not, the host gets
 * {reload, Shard}. */
#ifndef ENTITY_STORE_FENCES_H
#define ENTITY_STORE_FENCES_H

#include "cluster/store/choose.h"
#include "entity/shard/record.h"

enum { ESI_STORE_BATCH_ROWS_MAX = 256 };

/* An open connection. */
struct esi_store_connection {
    const es_store *store;
    void *handle;
    int64_t timeline; /* writer.h */
};

struct esi_fences;

/* The process owns the result, as by es_alloc(). `store_id` is that of identity.h. `is_alone`: no other OS
 * process should raise these fences, so the shard of such a raise is reloaded. */
struct esi_fences *esi_fences_new(const struct esi_entities *service, const _Atomic(int64_t) *store_id,
                                  bool is_alone);

/* Returns whether the shard's fence was raised under `lease`, and then writes it. */
bool esi_fences_get(const struct esi_fences *f, int32_t shard, int64_t lease, int64_t *out);

/* Returns the first value of the shard's present run: the fences that this writer has raised one after the other.
 * While the run lasts, no other node has written to the shard. Runs rise. */
int64_t esi_fences_run(const struct esi_fences *f, int32_t shard);

/* Asks for a raise, unless there was one under `lease`, or this node no longer has that lease. */
void esi_fences_want(struct esi_fences *f, int32_t shard, int64_t lease);

/* The shard's fence must be raised before it is used again. */
void esi_fences_invalidate(struct esi_fences *f, int32_t shard);

/* The store has committed `row`, which now has `version`. */
void esi_fences_note_write(struct esi_fences *f, const es_store_row *row, int64_t version);

/* The store has committed a write that leaves no row, or may have. An absent row is no witness, so this asks for a
 * raise. */
void esi_fences_note_absence(struct esi_fences *f, const es_store_row *row, int64_t lease);

/* The store may have gone back: asks for a check of each shard that this node holds. */
void esi_fences_suspect(struct esi_fences *f);

/* Makes the checks that need a load, and then the raises. Errors are those of the store. */
ES_CHECKED es_err esi_fences_update(struct esi_fences *f, struct esi_store_connection connection);

/* Returns whether any fence has been raised, and has not been found changed since. */
bool esi_fences_are_known(const struct esi_fences *f);

/* Reads the fences by the store's extension, and looks for the raises of another OS process. Errors are those
 * of the store. */
ES_CHECKED es_err esi_fences_watch(struct esi_fences *f, struct esi_store_connection connection,
                                   int64_t deadline_ns);

/* Returns whether such a raise was found since the last call. */
bool esi_fences_take_rival(struct esi_fences *f);

/* Returns the id of identity.h. */
int64_t esi_fences_store_id(const struct esi_fences *f);

/* Returns the number of shards that were found to have gone back since the last call. */
int esi_fences_take_losses(struct esi_fences *f);

#endif
