/* entity/store/batch.h - the requests that a writer serves together, and the fences of its shards. It keeps
 * I1 to I3 of writer.h. No key stands twice in a batch, so the order inside one does not matter. Process
 * only. */
#ifndef ENTITY_STORE_BATCH_H
#define ENTITY_STORE_BATCH_H

#include "entity/shard/record.h"

/* A single row may have more bytes. */
enum {
    ESI_STORE_BATCH_ROWS_MAX = 256,
    ESI_STORE_BATCH_BYTES_MAX = 4 << 20,
    ESI_STORE_TIMEOUT_MS = 4000,
    ESI_STORE_TEXT_BYTES = 256
};

struct esi_store_batch;

/* The process owns the batch, as by es_alloc(). */
struct esi_store_batch *esi_store_batch_new(const struct esi_entities *service);

/* Copies a call of writer.h into the batch, which is not full. */
void esi_store_batch_add(struct esi_store_batch *batch, es_term from, es_term call);

/* Begins the next batch. A call that has not fitted into the last one is its first. */
void esi_store_batch_begin(struct esi_store_batch *batch);

bool esi_store_batch_is_full(const struct esi_store_batch *batch);
bool esi_store_batch_is_empty(const struct esi_store_batch *batch);

/* Answers all requests. An error is the store's, and its detail is in `cause`; the requests that are then
 * left were not done. */
ES_CHECKED es_err esi_store_batch_serve(struct esi_store_batch *batch, const es_store *store,
                                        void *connection, char cause[ESI_STORE_TEXT_BYTES]);

/* Answers all requests with {not_done, Cause}, also one that has not fitted. */
void esi_store_batch_refuse(struct esi_store_batch *batch, const char *cause);

/* Copies the detail of the error that a store has just returned. */
void esi_store_cause(es_err error, char cause[ESI_STORE_TEXT_BYTES]);

#endif
