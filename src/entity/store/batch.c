/* batch.c - raises the fences that a batch needs, commits its writes, and then loads. */
#include "entity/store/batch.h"

#include <stdio.h>
#include <string.h>
#include <engset/stream.h>
#include "base/assert.h"
#include "base/log.h"
#include "behaviour/retry.h"
#include "entity/key.h"

ES_ATOMS(not_done, unknown);
ES_ATOM(load_tag, "load");
ES_ATOM(write_tag, "write");

struct request {
    es_term kept; /* holds `from` and the bytes of `row`; es_none(): it is answered */
    es_term from;
    es_store_row row;
    int64_t lease;
    uint64_t hash;
    bool is_write, was_fenced;
};

struct fence {
    int64_t value;
    int64_t lease;  /* under which it was raised; 0: it must be raised */
    int64_t wanted; /* the lease for which it is being raised; 0: none */
};

struct esi_store_batch {
    const struct esi_entities *service;
    size_t count, unanswered, size_bytes;
    struct request requests[ESI_STORE_BATCH_ROWS_MAX];
    struct request next; /* it has not fitted */
    /* The arguments of one call of the store, and the request of each. */
    es_store_row rows[ESI_STORE_BATCH_ROWS_MAX];
    struct request *selected[ESI_STORE_BATCH_ROWS_MAX];
    struct fence fences[];
};

void esi_store_cause(es_err error, char cause[ESI_STORE_TEXT_BYTES])
{
    const bool has_detail = es_last_error() == error && es_last_detail()[0];
    snprintf(cause, ESI_STORE_TEXT_BYTES, "%s", has_detail ? es_last_detail() : es_strerror(error));
}

/* ---- collecting ---- */

struct esi_store_batch *esi_store_batch_new(const struct esi_entities *service)
{
    struct esi_store_batch *batch =
        es_alloc(sizeof *batch + (size_t)service->shard_count * sizeof *batch->fences);
    batch->service = service;
    batch->next.kept = es_none();
    return batch;
}

bool esi_store_batch_is_full(const struct esi_store_batch *batch)
{
    return batch->count == ESI_STORE_BATCH_ROWS_MAX || !es_is_none(batch->next.kept);
}

bool esi_store_batch_is_empty(const struct esi_store_batch *batch)
{
    return batch->unanswered == 0;
}

/* Two keys with one hash only cost a commit more. */
static bool batch_admits(const struct esi_store_batch *batch, const struct request *request)
{
    for (size_t i = 0; i < batch->count; i++)
        if (batch->requests[i].hash == request->hash)
            return false;
    return batch->count == 0 || batch->size_bytes + request->row.state.size <= ESI_STORE_BATCH_BYTES_MAX;
}

static void batch_append(struct esi_store_batch *batch, const struct request *request)
{
    batch->requests[batch->count++] = *request;
    batch->unanswered++;
    batch->size_bytes += request->row.state.size;
}

void esi_store_batch_add(struct esi_store_batch *batch, es_term from, es_term call)
{
    esi_assert(!esi_store_batch_is_full(batch));
    struct request request = {.kept = es_keep(ES_TUPLE(from, call))};
    es_store_row *row = &request.row;
    const es_term copy = es_tuple_get(request.kept, 1);
    request.from = es_tuple_get(request.kept, 0);
    request.is_write = es_match(
        copy, ES_TUPLE(write_tag, &row->shard, &request.lease, &row->key, &row->version, &row->state));
    const bool is_known =
        request.is_write || es_match(copy, ES_TUPLE(load_tag, &row->shard, &request.lease, &row->key));
    if (!is_known || row->shard < 0 || row->shard >= batch->service->shard_count || request.lease == 0) {
        ESI_RETRY(es_reply_to(from, ES_TUPLE(not_done, "the request to the writer is invalid")));
        es_drop(request.kept);
        return;
    }
    request.hash = esi_entity_key_hash(row->key);
    if (batch_admits(batch, &request))
        batch_append(batch, &request);
    else
        batch->next = request;
}

void esi_store_batch_begin(struct esi_store_batch *batch)
{
    esi_assert(batch->unanswered == 0);
    batch->count = 0;
    batch->size_bytes = 0;
    if (!es_is_none(batch->next.kept))
        batch_append(batch, &batch->next);
    batch->next.kept = es_none();
}

/* ---- answering ---- */

static bool request_waits(const struct request *request)
{
    return !es_is_none(request->kept);
}

static void request_answer(struct esi_store_batch *batch, struct request *request, es_literal answer)
{
    esi_assert(request_waits(request));
    ESI_RETRY(es_reply_to(request->from, answer));
    es_drop(request->kept);
    request->kept = es_none();
    batch->unanswered--;
}

static void request_refuse(struct esi_store_batch *batch, struct request *request, const char *cause)
{
    request_answer(batch, request, ES_TUPLE(not_done, cause));
}

void esi_store_batch_refuse(struct esi_store_batch *batch, const char *cause)
{
    do {
        for (size_t i = 0; i < batch->count; i++)
            if (request_waits(&batch->requests[i]))
                request_refuse(batch, &batch->requests[i], cause);
        esi_store_batch_begin(batch);
    } while (batch->unanswered);
}

/* ---- fences ---- */

/* A node without the lease raises no fence: that would cost the holder a commit. */
static bool batch_mark_wanted(struct esi_store_batch *batch)
{
    bool is_any = false;
    for (size_t i = 0; i < batch->count; i++) {
        const struct request *request = &batch->requests[i];
        struct fence *fence = &batch->fences[request->row.shard];
        if (request_waits(request) && fence->lease != request->lease &&
            esi_shard_is_held(batch->service, request->row.shard, request->lease)) {
            *fence = (struct fence){.wanted = request->lease};
            is_any = true;
        }
    }
    return is_any;
}

static es_err batch_raise_wanted(struct esi_store_batch *batch, const es_store *store, void *connection,
                                 char *cause)
{
    int32_t shards[ESI_STORE_BATCH_ROWS_MAX] = {0};
    int64_t values[ESI_STORE_BATCH_ROWS_MAX];
    size_t count = 0;
    for (int32_t shard = 0; shard < batch->service->shard_count; shard++)
        if (batch->fences[shard].wanted)
            shards[count++] = shard;
    const es_err error =
        store->raise_fences(connection, shards, count, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS), values);
    for (size_t i = 0; i < count; i++) {
        struct fence *fence = &batch->fences[shards[i]];
        if (error == ES_OK)
            *fence = (struct fence){.value = values[i], .lease = fence->wanted};
        fence->wanted = 0;
    }
    if (error != ES_OK)
        esi_store_cause(error, cause);
    return error;
}

/* Fills .rows with the writes or with the loads, and returns their number. The lease is checked here, after
 * the raise (I1): a raise that came late has given this node a fence above that of the next holder. */
static size_t batch_select(struct esi_store_batch *batch, bool is_write)
{
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        struct request *request = &batch->requests[i];
        const struct fence *fence = &batch->fences[request->row.shard];
        if (!request_waits(request) || request->is_write != is_write)
            continue;
        if (fence->lease != request->lease ||
            !esi_shard_is_held(batch->service, request->row.shard, request->lease)) {
            request_refuse(batch, request, "this node no longer has the lease of the shard");
            continue;
        }
        batch->selected[count] = request;
        batch->rows[count] = request->row;
        batch->rows[count].fence = fence->value;
        count++;
    }
    return count;
}

/* ---- writes and loads ---- */

/* The late raise of an earlier holder does this. So the write is tried once more, behind a new fence (I2). */
static void request_on_fenced(struct esi_store_batch *batch, struct request *request)
{
    batch->fences[request->row.shard].lease = 0;
    if (request->was_fenced)
        request_refuse(batch, request, "another node has raised the fence of the shard");
    request->was_fenced = true;
}

static void request_on_replaced(struct esi_store_batch *batch, struct request *request)
{
    esi_log_limited(
        1, ESI_LOG_WARNING,
        "service %s: a row has changed while its entity ran here: all nodes that use the database "
        "must be in `nodes`",
        es_atom_text(batch->service->name));
    request_refuse(batch, request, "the stored row has another version");
}

static es_err batch_commit(struct esi_store_batch *batch, size_t count, const es_store *store,
                           void *connection, char *cause)
{
    (void)es_fail(ES_EINVAL, "the database refuses the row"); /* unless the store says more */
    const es_err error =
        store->commit(connection, batch->rows, count, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    esi_store_cause(error == ES_OK ? ES_EINVAL : error, cause);
    if (error == ES_EBUSY)
        return error;
    for (size_t i = 0; i < count; i++) {
        struct request *request = batch->selected[i];
        const es_err result = batch->rows[i].result;
        if (error != ES_OK) {
            batch->fences[request->row.shard].lease = 0; /* I2 */
            request_answer(batch, request, ES_TUPLE(unknown, (const char *)cause));
        } else if (result == ES_OK) {
            request_answer(batch, request, ES_T(es_am_ok));
        } else if (result == ES_ECLOSED) {
            request_on_fenced(batch, request);
        } else if (result == ES_EEXIST) {
            request_on_replaced(batch, request);
        } else {
            request_refuse(batch, request, cause);
        }
    }
    return error;
}

static es_err batch_load(struct esi_store_batch *batch, const es_store *store, void *connection, char *cause)
{
    const size_t count = batch_select(batch, false);
    if (count == 0)
        return ES_OK;
    const es_err error = store->load(connection, batch->rows, count, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    if (error != ES_OK) {
        esi_store_cause(error, cause);
        return error;
    }
    for (size_t i = 0; i < count; i++) {
        const es_store_row *row = &batch->rows[i];
        const es_bin state = row->state.size ? row->state : es_bytes("", 0);
        if (row->result == ES_OK)
            request_answer(batch, batch->selected[i], ES_TUPLE(es_am_ok, row->version, state));
        else if (row->result != ES_EFULL || i == 0)
            request_refuse(batch, batch->selected[i],
                           "the row is damaged in the database: restore it from a backup");
    }
    return ES_OK;
}

es_err esi_store_batch_serve(struct esi_store_batch *batch, const es_store *store, void *connection,
                             char cause[ESI_STORE_TEXT_BYTES])
{
    es_err error = ES_OK;
    while (error == ES_OK && batch->unanswered) {
        if (batch_mark_wanted(batch))
            error = batch_raise_wanted(batch, store, connection, cause);
        if (error != ES_OK)
            break;
        const size_t writes = batch_select(batch, true);
        error = writes ? batch_commit(batch, writes, store, connection, cause)
                       : batch_load(batch, store, connection, cause);
    }
    return error;
}
