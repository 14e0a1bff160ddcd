/* query.c - migrates a service's store, reads its keys and its pending work in pages, and swaps its marks. */
#include "entity/store/query.h"

#include <engset/build.h>
#include <engset/logger.h>
#include <engset/stream.h>
#include <stdatomic.h>
#include "behaviour/retry.h"
#include "entity/key.h"
#include "cluster/store/extension.h"

ES_ATOMS(migrate, list, due, damaged, not_done, not_migrated, probe, pending, mark, orphans);

struct query {
    struct esi_entities *service;
    struct esi_store_connection connection;
    es_term from;
    size_t count; /* of the page */
};

bool esi_store_is_query(es_term call)
{
    const es_term tag = es_tuple_get(call, 0);
    if (es_is_atom(call))
        return es_is(call, migrate) || es_is(call, orphans);
    return es_is(tag, list) || es_is(tag, due) || es_is(tag, pending) || es_is(tag, mark);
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

es_err esi_store_load_probe(struct esi_entities *service, struct esi_store_connection connection,
                            int64_t timeout_ms)
{
    uint8_t key[ESI_KEY_BYTES_MAX];
    es_store_extra extra = {0};
    es_store_row row = {.key = es_bytes(key, (size_t)esi_entity_key_encode(es_from_atom(probe), key))};
    row.shard = (int32_t)(esi_entity_key_hash(row.key) % (uint64_t)service->shard_count);
    row.extra = connection.store->migrate ? &extra : NULL;
    const es_err error = connection.store->load(connection.handle, &row, 1, es_deadline_in_ms(timeout_ms));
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
        es_log(ES_LOG_NOTICE, "service %s: its store now has format 2", es_atom_text(q->service->name));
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
    es_err error = q->service->is_migrated
                       ? ES_OK
                       : esi_store_load_probe(q->service, q->connection, ESI_STORE_TIMEOUT_MS);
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

static es_err query_pending(const struct query *q, int32_t shard, const es_store_due *after)
{
    enum { PAGE_ROWS = 64 };
    const int64_t deadline_ns = es_deadline_in_ms(ESI_STORE_TIMEOUT_MS);
    es_store_due found[PAGE_ROWS] = {0};
    es_store_row rows[PAGE_ROWS];
    es_store_extra extras[PAGE_ROWS] = {0};
    es_term keys[PAGE_ROWS];
    size_t count = PAGE_ROWS;
    es_err error = q->service->is_migrated
                       ? ES_OK
                       : esi_store_load_probe(q->service, q->connection, ESI_STORE_TIMEOUT_MS);
    if (error == ES_OK && !q->service->is_migrated)
        return query_answer(q, ES_TUPLE(es_am_ok, es_nil()));
    if (error == ES_OK)
        error = q->connection.store->list_due(q->connection.handle, shard, after, found, &count, deadline_ns);
    if (error != ES_OK)
        return error;
    for (size_t i = 0; i < count; i++) {
        keys[i] = es_keep(found[i].key); /* the load invalidates that */
        rows[i] = (es_store_row){.shard = shard, .extra = &extras[i]};
        es_get_bin(keys[i], &rows[i].key);
    }
    if (count > 0)
        error = q->connection.store->load(q->connection.handle, rows, count, deadline_ns);
    if (error == ES_OK) {
        es_builder *builder = es_builder_new();
        es_build_list(builder);
        for (size_t i = 0; i < count && rows[i].result != ES_EFULL; i++) {
            const es_bin data = extras[i].data.size ? extras[i].data : es_bytes("", 0);
            es_build(builder, ES_TUPLE(found[i].due_ms, keys[i],
                                       rows[i].result == ES_OK ? ES_T(data) : ES_T(damaged)));
        }
        query_answer_page(q, builder);
    }
    for (size_t i = 0; i < count; i++)
        es_drop(keys[i]);
    return error;
}

/* The slot depends on the peer's id, so a peer that has moved to a new database starts a new chain. */
static es_err query_mark(const struct query *q, int64_t own_id, uint64_t peer_id, struct esi_store_mark swap)
{
    enum { FIRST_SLOT = -3 };
    const struct esi_store_extension *extension = esi_store_extension_of(q->connection.store);
    if (!extension)
        return query_answer(q, ES_T(es_am_undefined));
    swap.slot = FIRST_SLOT - (int64_t)(peer_id >> 2);
    const es_err error =
        extension->swap_mark(q->connection.handle, &swap, es_deadline_in_ms(ESI_STORE_TIMEOUT_MS));
    return error == ES_OK ? query_answer(q, ES_TUPLE(es_am_ok, own_id, q->connection.timeline, swap.value))
                          : error;
}

static es_err query_orphans(const struct query *q)
{
    enum { NAME_BYTES = 256, SERVICES_MAX = 100 };
    const struct esi_store_extension *extension = esi_store_extension_of(q->connection.store);
    const int64_t deadline_ns = es_deadline_in_ms(ESI_STORE_TIMEOUT_MS);
    char name[NAME_BYTES] = "";
    for (int i = 0; extension && i < SERVICES_MAX; i++) {
        const es_err error =
            extension->next_busy_service(q->connection.handle, name, sizeof name, deadline_ns);
        if (error != ES_OK)
            return error;
        if (!name[0])
            break;
        if (!esi_entities_find(es_bytes(name, strlen(name))))
            es_log(ES_LOG_WARNING,
                   "service %s: its database has alarms or unsent messages of the service %s, which this "
                   "node does not "
                   "run. If that was removed or renamed, run it again until they are done",
                   es_atom_text(q->service->name), name);
    }
    return query_answer(q, ES_T(es_am_ok));
}

es_err esi_store_query_serve(struct esi_entities *service, struct esi_fences *fences,
                             struct esi_store_connection connection, es_term from, es_term call)
{
    struct query q = {service, connection, from, 0};
    const bool has_format_2 = connection.store->migrate && connection.store->list_due;
    es_store_due after = {0};
    int32_t shard;
    int64_t lease;
    uint64_t peer_id;
    struct esi_store_mark swap = {0};
    if (es_match(call, ES_TUPLE(mark, &peer_id, &swap.expected, &swap.desired)))
        return query_mark(&q, esi_fences_store_id(fences), peer_id, swap);
    if (es_is(call, orphans))
        return query_orphans(&q);
    if (es_match(call, ES_TUPLE(pending, &shard, &after.due_ms, &after.key)) && has_format_2 && shard >= 0 &&
        shard < service->shard_count)
        return query_pending(&q, shard, &after);
    if (es_is(call, migrate) && has_format_2)
        return query_migrate(&q);
    if (es_match(call, ES_TUPLE(list, &after.key, &q.count)) && q.count - 1 < ESI_STORE_BATCH_ROWS_MAX)
        return query_list(&q, after.key);
    if (es_match(call, ES_TUPLE(due, &shard, &lease, &after.due_ms, &after.key, &q.count)) && has_format_2 &&
        q.count - 1 < ESI_STORE_BATCH_ROWS_MAX && shard >= 0 && shard < service->shard_count && lease)
        return query_due(&q, fences, shard, lease, &after);
    return query_answer(&q, ES_TUPLE(not_done, "the request to the writer is invalid"));
}
