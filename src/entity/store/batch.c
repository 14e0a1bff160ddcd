/* batch.c - raises the fences that a batch needs, commits its writes, and then loads. */
#include "entity/store/batch.h"

#include <stdio.h>
#include <string.h>
#include <engset/stream.h>
#include "base/assert.h"
#include "base/log.h"
#include "behaviour/retry.h"
#include "entity/extra.h"
#include "entity/key.h"
#include "cluster/store/extension.h"

ES_ATOMS(not_done, unknown, locked, due, committing, other_timeline, confirm);

/* A new row of a migrated service begins with its fence times this. So a key that was deleted never again has a version
 * that a former holder could still name in a write. */
#define VERSIONS_A_FENCE (INT64_C(1) << 32)
ES_ATOM(load_tag, "load");
ES_ATOM(write_tag, "write");

enum request_kind { REQUEST_LOAD, REQUEST_CONFIRM, REQUEST_WRITE };

struct request {
    es_term kept; /* holds `from` and the bytes of `row`; es_none(): it is answered */
    es_term from;
    es_store_row row;
    es_store_extra extra;
    int64_t lease;
    int64_t run, timeline; /* that must still last at the write; 0: any */
    uint64_t hash;
    enum request_kind kind;
    bool was_fenced;
    bool needs_format_2, is_deletion;
};

struct esi_store_batch {
    struct esi_entities *service;
    struct esi_fences *fences;
    struct esi_store_health *health;
    bool has_failed[ESI_STORE_ACCESSES]; /* the last such call of the store; a raise counts as a commit */
    size_t count, unanswered, size_bytes;
    struct request requests[ESI_STORE_BATCH_ROWS_MAX];
    struct request next; /* it has not fitted */
    /* The arguments of one call of the store, and the request of each. */
    es_store_row rows[ESI_STORE_BATCH_ROWS_MAX];
    struct request *selected[ESI_STORE_BATCH_ROWS_MAX];
};

/* ---- collecting ---- */

struct esi_store_batch *esi_store_batch_new(struct esi_entities *service, struct esi_fences *fences,
                                            struct esi_store_health *health)
{
    struct esi_store_batch *batch = es_alloc(sizeof *batch);
    batch->service = service;
    batch->fences = fences;
    batch->health = health;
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

static size_t request_bytes(const struct request *request)
{
    return request->row.state.size + request->extra.data.size;
}

/* Two keys with one hash only cost a commit more. */
static bool batch_admits(const struct esi_store_batch *batch, const struct request *request)
{
    for (size_t i = 0; i < batch->count; i++)
        if (batch->requests[i].hash == request->hash)
            return false;
    return batch->count == 0 || batch->size_bytes + request_bytes(request) <= ESI_STORE_BATCH_BYTES_MAX;
}

static void batch_append(struct esi_store_batch *batch, const struct request *request)
{
    batch->requests[batch->count++] = *request;
    batch->unanswered++;
    batch->size_bytes += request_bytes(request);
}

static bool request_parse(struct request *request, es_term call)
{
    es_store_row *row = &request->row;
    es_store_extra *extra = &request->extra;
    request->kind = REQUEST_LOAD;
    if (es_match(call, ES_TUPLE(load_tag, &row->shard, &request->lease, &row->key)))
        return true;
    request->kind = REQUEST_CONFIRM;
    if (es_match(call, ES_TUPLE(confirm, &row->shard, &request->lease, &row->key)))
        return true;
    request->kind = REQUEST_WRITE;
    if (es_match(call,
                 ES_TUPLE(write_tag, &row->shard, &request->lease, &row->key, &row->version, &row->state)))
        return true;
    if (es_match(call, ES_TUPLE(write_tag, &row->shard, &request->lease, &row->key, &row->version,
                                &row->state, &request->timeline)))
        return true;
    request->needs_format_2 = true;
    if (!es_match(call, ES_TUPLE(write_tag, &row->shard, &request->lease, &row->key, &row->version,
                                 &row->state, &request->timeline,
                                 ES_TUPLE(&extra->has_changed, &extra->data, &extra->due_ms, &request->run,
                                          &extra->esi_is_same_state))))
        return false;
    request->is_deletion = row->state.size == 0;
    return true;
}

void esi_store_batch_add(struct esi_store_batch *batch, es_term from, es_term call)
{
    esi_assert(!esi_store_batch_is_full(batch));
    struct request request = {.kept = es_keep(ES_TUPLE(from, call))};
    const es_store_row *row = &request.row;
    request.from = es_tuple_get(request.kept, 0);
    const bool is_known = request_parse(&request, es_tuple_get(request.kept, 1));
    if (!is_known || row->shard < 0 || row->shard >= batch->service->shard_count || request.lease == 0 ||
        row->key.size > ESI_KEY_BYTES_MAX) {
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

void esi_store_batch_refuse(struct esi_store_batch *batch, es_err error, const char *cause)
{
    const es_atom outcome = error == ES_ETAKEN ? locked : not_done;
    do {
        for (size_t i = 0; i < batch->count; i++)
            if (request_waits(&batch->requests[i]))
                request_answer(batch, &batch->requests[i], ES_TUPLE(outcome, cause));
        esi_store_batch_begin(batch);
    } while (batch->unanswered);
}

/* ---- calls of the store ---- */

/* A lost connection fails one call. Only the second failure in a row says that the store fails. */
static es_err batch_on_error(struct esi_store_batch *batch, enum esi_store_access access, es_err error,
                             char *cause)
{
    esi_store_cause(error, cause);
    if (error == ES_ETAKEN)
        return error;
    if (batch->has_failed[access])
        esi_health_note_bad_store(batch->health, access, cause);
    batch->has_failed[access] = true;
    return error;
}

static es_err batch_update_fences(struct esi_store_batch *batch, struct esi_store_connection connection,
                                  char *cause)
{
    for (size_t i = 0; i < batch->count; i++)
        if (request_waits(&batch->requests[i]))
            esi_fences_want(batch->fences, batch->requests[i].row.shard, batch->requests[i].lease);
    const es_err error = esi_fences_update(batch->fences, connection);
    return error == ES_OK ? ES_OK : batch_on_error(batch, ESI_STORE_COMMIT, error, cause);
}

static int64_t request_next_version(const struct request *request, int64_t fence)
{
    if (request->is_deletion)
        return 0;
    return request->row.version ? request->row.version + 1 : fence * VERSIONS_A_FENCE + 1;
}

/* Returns why a write must not be made; NULL: it may. */
static const char *request_check_write(const struct esi_store_batch *batch, const struct request *request,
                                       bool has_extras)
{
    if (request->needs_format_2 && !has_extras)
        return "the store no longer has format 2";
    if (request->run && request->run != esi_fences_run(batch->fences, request->row.shard))
        return "another node may have held the shard since the entity was loaded";
    return NULL;
}

/* Fills .rows with the requests of one kind, and returns their number. The lease is checked here, after
 * the raise (I1): a raise that came late has given this node a fence above that of the next holder. */
static size_t batch_select(struct esi_store_batch *batch, enum request_kind kind, bool has_extras)
{
    const bool is_write = kind == REQUEST_WRITE;
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        struct request *request = &batch->requests[i];
        int64_t fence;
        if (!request_waits(request) || request->kind != kind)
            continue;
        if (!esi_shard_is_held(batch->service, request->row.shard, request->lease)) {
            request_refuse(batch, request, "this node no longer has the lease of the shard");
            continue;
        }
        if (!esi_fences_get(batch->fences, request->row.shard, request->lease, &fence))
            continue; /* a check has just found a loss; the next round raises the fence */
        const char *refusal = is_write ? request_check_write(batch, request, has_extras) : NULL;
        if (refusal) {
            request_refuse(batch, request, refusal);
            continue;
        }
        if (is_write)
            request->extra.next_version = request_next_version(request, fence);
        else
            request->extra = (es_store_extra){0};
        request->row.extra = has_extras ? &request->extra : NULL;
        batch->selected[count] = request;
        batch->rows[count] = request->row;
        batch->rows[count].fence = fence;
        count++;
    }
    return count;
}

/* The late raise of an earlier holder does this. So the write is tried once more, behind a new fence (I2). */
static void request_on_fenced(struct esi_store_batch *batch, struct request *request)
{
    esi_fences_invalidate(batch->fences, request->row.shard);
    if (request->was_fenced)
        request_refuse(batch, request, "another node has raised the fence of the shard");
    request->was_fenced = true;
}

static void request_on_replaced(struct esi_store_batch *batch, struct request *request)
{
    esi_log_limited(
        1, ESI_LOG_WARNING,
        "service %s: a row has changed while its entity ran here: the store has gone back in time, "
        "or a node that uses it is not in `nodes`",
        es_atom_text(batch->service->name));
    esi_fences_suspect(batch->fences);
    request_refuse(batch, request, "the stored row has a different version");
}

static void request_on_result(struct esi_store_batch *batch, struct request *request, es_err result,
                              const char *cause)
{
    if (result == ES_OK) {
        const int64_t version = request->row.extra ? request->extra.next_version : request->row.version + 1;
        if (request->is_deletion)
            esi_fences_note_absence(batch->fences, &request->row, request->lease);
        else
            esi_fences_note_write(batch->fences, &request->row, version);
        esi_health_note_success(batch->health, ESI_STORE_COMMIT, true);
        request_answer(batch, request, request->row.extra ? ES_TUPLE(es_am_ok, version) : ES_T(es_am_ok));
    } else if (result == ES_ECLOSED) {
        request_on_fenced(batch, request);
    } else if (result == ES_EEXIST) {
        request_on_replaced(batch, request);
    } else if (result == ES_ETAKEN) {
        request_answer(batch, request, ES_TUPLE(locked, cause));
    } else {
        esi_health_note_bad_row(batch->health, ESI_STORE_COMMIT, request->row.key, cause);
        request_refuse(batch, request, cause);
    }
}

/* A row that has succeeded shows that the others are single bad rows, so those are noted first. */
static void batch_on_committed(struct esi_store_batch *batch, size_t count, const char *cause)
{
    batch->has_failed[ESI_STORE_COMMIT] = false;
    for (size_t i = 0; i < count; i++)
        if (batch->rows[i].result != ES_OK)
            request_on_result(batch, batch->selected[i], batch->rows[i].result, cause);
    for (size_t i = 0; i < count; i++)
        if (batch->rows[i].result == ES_OK)
            request_on_result(batch, batch->selected[i], ES_OK, cause);
}

/* Whatever the outcome of the commit is: a time too many costs only a query. That query comes to this writer, and so
 * after the commit. */
static void batch_announce_times(const struct esi_store_batch *batch, size_t count)
{
    const es_pid alarms = {.id = batch->service->alarms};
    if (!alarms.id)
        return;
    for (size_t i = 0; i < count; i++) {
        const struct request *request = batch->selected[i];
        if (!request->extra.has_changed || !request->extra.due_ms)
            continue;
        if (request->extra.due_ms == ESI_ALWAYS_DUE)
            ESI_RETRY(es_send(alarms, ES_TUPLE(committing, request->row.shard, request->row.key)));
        else
            ESI_RETRY(es_send(alarms, ES_TUPLE(due, request->row.shard, request->extra.due_ms)));
    }
}

static es_err batch_commit(struct esi_store_batch *batch, size_t count,
                           struct esi_store_connection connection, char *cause)
{
    batch_announce_times(batch, count);
    (void)es_fail(ES_EINVAL, "the database rejects the row"); /* unless the store says more */
    const es_err error = connection.store->commit(connection.handle, batch->rows, count,
                                                  es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    esi_store_cause(error == ES_OK ? ES_EINVAL : error, cause);
    if (error == ES_OK) {
        batch_on_committed(batch, count, cause);
        return ES_OK;
    }
    if (error == ES_EBUSY && batch->rows[0].result == ES_ETAKEN)
        return ES_ETAKEN;
    const es_err failure = es_fail(error == ES_EBUSY ? ES_EBUSY : ES_ECLOSED, "%s", cause);
    batch_on_error(batch, ESI_STORE_COMMIT, failure, cause);
    if (error == ES_EBUSY) /* nothing was written; after any other error the outcome is unknown */
        return failure;
    for (size_t i = 0; i < count; i++) {
        esi_fences_invalidate(batch->fences, batch->rows[i].shard); /* I2 */
        if (batch->selected[i]->is_deletion)
            esi_fences_note_absence(batch->fences, &batch->rows[i], batch->selected[i]->lease);
        request_answer(batch, batch->selected[i], ES_TUPLE(unknown, (const char *)cause));
    }
    return failure;
}

static es_err batch_load(struct esi_store_batch *batch, struct esi_store_connection connection, char *cause)
{
    static const char damaged[] = "the row is damaged in the database: restore it from a backup";
    /* Another writer may migrate during the load. Only a load that begins afterwards shows that it was undone. */
    const bool was_migrated = batch->service->is_migrated;
    const bool has_extras = connection.store->migrate != NULL;
    const struct esi_store_extension *extension = esi_store_extension_of(connection.store);
    size_t count = batch_select(batch, REQUEST_CONFIRM, has_extras);
    const bool omits_bytes = count > 0 && extension && extension->load_versions;
    if (count == 0)
        count = batch_select(batch, REQUEST_LOAD, has_extras);
    if (count == 0)
        return ES_OK;
    const int64_t deadline_ns = es_deadline_in_ms(ESI_STORE_TIMEOUT_MS);
    const es_err error = omits_bytes
                             ? extension->load_versions(connection.handle, batch->rows, count, deadline_ns)
                             : connection.store->load(connection.handle, batch->rows, count, deadline_ns);
    if (error != ES_OK)
        return batch_on_error(batch, ESI_STORE_LOAD, error, cause);
    batch->has_failed[ESI_STORE_LOAD] = false;
    esi_health_note_success(batch->health, ESI_STORE_LOAD,
                            false); /* the entity finds out whether it can read a row */
    for (size_t i = 0; i < count; i++) {
        const es_store_row *row = &batch->rows[i];
        struct request *request = batch->selected[i];
        const es_bin state = row->state.size ? row->state : es_bytes("", 0);
        if (row->result == ES_OK && request->row.extra) {
            const es_bin data = request->extra.data.size ? request->extra.data : es_bytes("", 0);
            const int64_t run = esi_fences_run(batch->fences, row->shard);
            if (request->extra.is_migrated != was_migrated)
                batch->service->is_migrated = request->extra.is_migrated;
            request_answer(batch, request,
                           ES_TUPLE(es_am_ok, row->version, state, data, run, connection.timeline));
        } else if (row->result == ES_OK) {
            request_answer(batch, request, ES_TUPLE(es_am_ok, row->version, state));
        } else if (row->result != ES_EFULL || i == 0) {
            esi_health_note_bad_row(batch->health, ESI_STORE_LOAD, request->row.key, damaged);
            request_refuse(batch, request, damaged);
        }
    }
    return ES_OK;
}

/* What an entity has read on another timeline may be lost, and other entities depend on its commits. */
static void batch_check_connection(struct esi_store_batch *batch, struct esi_store_connection connection)
{
    const bool has_extension = esi_store_extension_of(connection.store) != NULL;
    for (struct request *request = batch->requests; request < batch->requests + batch->count; request++) {
        if (!has_extension)
            request->extra.esi_is_same_state = false;
        if (request_waits(request) && request->timeline && request->timeline != connection.timeline)
            request_answer(batch, request, ES_TUPLE(other_timeline, "the store may have gone back in time"));
    }
}

es_err esi_store_batch_serve(struct esi_store_batch *batch, struct esi_store_connection connection,
                             char cause[ESI_STORE_TEXT_BYTES])
{
    batch_check_connection(batch, connection);
    for (;;) {
        es_err error = batch_update_fences(batch, connection, cause);
        if (error != ES_OK || batch->unanswered == 0)
            return error;
        const size_t writes = batch_select(batch, REQUEST_WRITE, batch->service->is_migrated);
        error =
            writes ? batch_commit(batch, writes, connection, cause) : batch_load(batch, connection, cause);
        if (error != ES_OK)
            return error;
    }
}
