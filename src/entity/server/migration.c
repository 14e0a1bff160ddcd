/* migration.c - checks that all listed nodes know format 2, and then asks a writer to migrate the store.
 *
 * A node does not know it while it runs a version of the program whose own .store lacks `migrate`. */
#include "entity/server/migration.h"

#include <engset/cluster.h>
#include "entity/store/writer.h"

ES_ATOMS(status, nodes, format, migrate, locked, membership);

enum { ANSWER_MS = 2000, LOCKED_TRIES = 8, LOCKED_PAUSE_MS = 100 };

/* A node that is down is no obstacle: it serves no request. */
static es_err migration_check_node(const struct esi_entities *service, es_atom node)
{
    int64_t known = ESI_ENTITIES_FORMAT;
    if (es_atom_equal(node, es_node_name()))
        return ES_OK;
    const es_err error = es_try_ask(ES_AT(service->host, node), format, ANSWER_MS, &known);
    if (error != ES_OK || known >= ESI_ENTITIES_FORMAT)
        return ES_OK;
    return es_fail(ES_EBUSY, "%.80s has opened no .store that has `migrate`: update it", es_atom_text(node));
}

/* Each elastic member knows format 2. */
static es_err migration_check_nodes(const struct esi_entities *service)
{
    es_term answer = es_none(), list = es_nil(), head;
    es_atom node;
    es_err error = es_try_call(service->process, status, ANSWER_MS, &answer);
    if (error != ES_OK || !es_match(answer, ES_TUPLE(es_am_ok, ES_MAP(nodes, &list))))
        error = es_fail(ES_EBUSY, "the service's process does not answer");
    else if (!es_match(answer, ES_TUPLE(es_am_ok, ES_MAP(membership, es_am_undefined))))
        list = es_nil();
    while (error == ES_OK && es_get_cons(list, &head, &list) && es_get_atom(head, &node))
        error = migration_check_node(service, node);
    es_drop(answer);
    return error;
}

static es_err migration_ask_writer(const struct esi_stored *stored, es_literal request)
{
    es_term answer = es_none();
    es_bin text;
    es_err error = es_try_call(esi_writer_of(stored->service, stored->shard), request, ES_INFINITY, &answer);
    if (error != ES_OK)
        error = es_fail(ES_EBUSY, "the writer of the store has exited");
    else if (es_match(answer, ES_TUPLE(ES_ANY, &text)))
        error = es_fail(es_is(es_tuple_get(answer, 0), locked) ? ES_ETAKEN : ES_EBUSY, "%.*s", (int)text.size,
                        (const char *)text.data);
    es_drop(answer);
    return error;
}

/* Another node may have done it since this entity was loaded. A load tells. */
static es_err migration_run(const struct esi_stored *stored)
{
    struct esi_entities *service = stored->service;
    es_err error =
        migration_ask_writer(stored, ES_TUPLE(es_am_load, stored->shard, stored->number, stored->key));
    if (error != ES_OK || service->is_migrated)
        return error;
    error = migration_check_nodes(service);
    if (error != ES_OK || service->is_migrated)
        return error;
    return migration_ask_writer(stored, ES_T(migrate));
}

es_err esi_migration_ensure(const struct esi_stored *stored, const char *feature)
{
    if (stored->service->is_migrated)
        return ES_OK;
    if (!esi_writers_can_migrate(stored->service))
        return es_fail(ES_EINVAL,
                       "%s needs a store with the functions `migrate` and `list_due`, which .store lacked at "
                       "the service's start",
                       feature);
    esi_store_wait_begin(stored->wait, (int64_t)esi_clock_now_ns());
    es_err error = migration_run(stored);
    for (int tries = 1; error == ES_ETAKEN && tries < LOCKED_TRIES; tries++) {
        es_sleep(LOCKED_PAUSE_MS);
        error = migration_run(stored);
    }
    esi_store_wait_end(stored->wait, (int64_t)esi_clock_now_ns());
    return error == ES_OK ? ES_OK
                          : es_fail(ES_EBUSY, "%s needs a migrated store: %s", feature, es_last_detail());
}
