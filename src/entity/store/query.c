/* query.c - migrates a service's store, and reads its keys and the times of its alarms in pages. */
#include "entity/store/query.h"

#include <engset/build.h>
#include <engset/logger.h>
#include <engset/stream.h>
#include <stdatomic.h>
#include "behaviour/retry.h"
#include "entity/key.h"

ES_ATOMS(migrate, list, due, damaged, not_done, not_migrated, probe);

struct query {
    struct esi_entities *service;
    struct esi_store_connection connection;
    es_term from;
    size_t count; /* of the page */
};

bool esi_store_is_query(es_term call)
{
    return es_is(call, migrate) || es_is(es_tuple_get(call, 0), list) || es_is(es_tuple_get(call, 0), due);
}

static es_err query_answer(const struct query *q, es_literal answer)
{
    ESI_RETRY(es_reply_to(q->from, answer));
    return ES_OK;
}

/* Takes `builder`, whose list is open. */
static es_err query_answer_page(const struct query *q, es_builder *builder)
{
    es_build_end(builder);
    const es_term page = es_builder_finish(builder);
    query_answer(q, ES_TUPLE(es_am_ok, page));
    es_drop(page);
    return ES_OK;
}

es_err esi_store_load_probe(struct esi_entities *service, struct esi_store_connection connection)
{
    uint8_t key[ESI_KEY_BYTES_MAX];
    es_store_extra extra = {0};
    es_store_row row = {.key = es_bytes(key, (size_t)esi_entity_key_encode(es_from_atom(probe), key))};
    row.shard = (int32_t)(esi_entity_key_hash(row.key) % (uint64_t)service->shard_count);
    row.extra = connection.store->migrate ? &extra : NULL;
    const es_err error =
        connection.store->load(connection.handle, &row, 1, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    if (error == ES_OK && extra.is_migrated)
        service->is_migrated = true;
    return error;
}

static es_err query_migrate(const struct query *q)
{
    const es_err error =
        q->connection.store->migrate(q->connection.handle, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    if (error != ES_OK)
        return error;
    if (!atomic_exchange(&q->service->is_migrated, true))
        es_log(ES_LOG_NOTICE, "service %s: its store now has format 2, and refuses Engset 0.3.0",
               es_atom_text(q->service->name));
    return query_answer(q, ES_T(es_am_ok));
}

static es_err query_list(const struct query *q, es_bin after)
{
    es_store_row rows[ESI_STORE_BATCH_ROWS_MAX] = {0};
    size_t count = q->count;
    if (!q->connection.store->list)
        return query_answer(
            q, ES_TUPLE(not_done, "its store cannot list entities: .store has no function `list`"));
    const es_err error = q->connection.store->list(q->connection.handle, after, rows, &count,
                                                   es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    if (error != ES_OK)
        return error;
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (const es_store_row *row = rows; row < rows + count; row++) {
        const es_bin state = row->state.size ? row->state : es_bytes("", 0);
        es_build(builder, ES_TUPLE(row->key, row->result == ES_OK ? ES_T(state) : ES_T(damaged)));
    }
    return query_answer_page(q, builder);
}

/* The raise comes first: a late commit of the last holder may still set an alarm. That holder has migrated the
 * service before it sent such a commit, and so before its lease ended. */
static es_err query_due(const struct query *q, struct esi_fences *fences, int32_t shard, int64_t lease,
                        const es_store_due *after)
{
    es_store_due found[ESI_STORE_BATCH_ROWS_MAX] = {0};
    size_t count = q->count;
    int64_t fence;
    es_err error = q->service->is_migrated ? ES_OK : esi_store_load_probe(q->service, q->connection);
    if (error != ES_OK)
        return error;
    if (!q->service->is_migrated)
        return query_answer(q, ES_T(not_migrated));
    esi_fences_want(fences, shard, lease);
    error = esi_fences_update(fences, q->connection);
    if (error != ES_OK)
        return error;
    if (!esi_fences_get(fences, shard, lease, &fence))
        return query_answer(q, ES_TUPLE(not_done, "this node no longer has the lease of the shard"));
    error = q->connection.store->list_due(q->connection.handle, shard, after, found, &count,
                                          es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    if (error != ES_OK)
        return error;
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (size_t i = 0; i < count; i++)
        es_build(builder, ES_TUPLE(found[i].due_ms, found[i].key));
    return query_answer_page(q, builder);
}

es_err esi_store_query_serve(struct esi_entities *service, struct esi_fences *fences,
                             struct esi_store_connection connection, es_term from, es_term call)
{
    struct query q = {service, connection, from, 0};
    const bool has_format_2 = connection.store->migrate && connection.store->list_due;
    es_store_due after = {0};
    int32_t shard;
    int64_t lease;
    if (es_is(call, migrate) && has_format_2)
        return query_migrate(&q);
    if (es_match(call, ES_TUPLE(list, &after.key, &q.count)) && q.count - 1 < ESI_STORE_BATCH_ROWS_MAX)
        return query_list(&q, after.key);
    if (es_match(call, ES_TUPLE(due, &shard, &lease, &after.due_ms, &after.key, &q.count)) && has_format_2 &&
        q.count - 1 < ESI_STORE_BATCH_ROWS_MAX && shard >= 0 && shard < service->shard_count && lease)
        return query_due(&q, fences, shard, lease, &after);
    return query_answer(&q, ES_TUPLE(not_done, "the request to the writer is invalid"));
}
