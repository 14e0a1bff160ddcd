/* entity/store/batch.h - the requests that a writer serves together. It keeps I1 to I3 of writer.h. No key
 * stands twice in a batch, so the order inside one does not matter. Process only. */
#ifndef ENTITY_STORE_BATCH_H
#define ENTITY_STORE_BATCH_H

#include "entity/store/fences.h"
#include "entity/store/health.h"

/* A single row may have more bytes. */
enum { ESI_STORE_BATCH_BYTES_MAX = 4 << 20 };

struct esi_store_batch;

/* The process owns the batch, as by es_alloc(). */
struct esi_store_batch *esi_store_batch_new(struct esi_entities *service, struct esi_fences *fences,
                                            struct esi_store_health *health);

/* Copies a call of writer.h into the batch, which is not full. */
void esi_store_batch_add(struct esi_store_batch *batch, es_term from, es_term call);

/* Begins the next batch. A call that has not fitted into the last one is its first. */
void esi_store_batch_begin(struct esi_store_batch *batch);

bool esi_store_batch_is_full(const struct esi_store_batch *batch);
bool esi_store_batch_is_empty(const struct esi_store_batch *batch);

/* Updates the fences, and answers all requests. An error is the store's, and its detail is in `cause`; the requests
 * that are then left were not done. ES_ETAKEN: another client has a lock. */
ES_CHECKED es_err esi_store_batch_serve(struct esi_store_batch *batch, struct esi_store_connection connection,
                                        char cause[ESI_STORE_TEXT_BYTES]);

/* Answers all requests, also one that has not fitted: with {locked, Cause} if `error` is ES_ETAKEN, and otherwise
 * with {not_done, Cause}. */
void esi_store_batch_refuse(struct esi_store_batch *batch, es_err error, const char *cause);

#endif
