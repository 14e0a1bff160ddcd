/* replicas.h - a store for simulated machines whose databases can be copied, as by a standby or a backup.
 *
 * The addresses are "0" and "1", the services `left` and `right`, and the keys the integers below KEYS. */
#ifndef SIMULATED_REPLICAS_H
#define SIMULATED_REPLICAS_H

#include "cluster/store/extension.h"
#include "machines.h"

enum {
    KEYS = 4,
    KEY_BYTES = 9,
    STATE_BYTES = 128,
    RECORD_BYTES = 8192,
    DATABASES = 2,
    SERVICES = 2,
    SERVERS = 4
};

/* A connection is the address of one of these. */
struct tables {
    int64_t timeline; /* 0: its server is down */
    bool is_migrated;
    int64_t fences[SHARDS], mark;
    struct table_row {
        int64_t version, due_ms;
        int32_t shard;
        size_t state_size, record_size;
        uint8_t key[KEY_BYTES], state[STATE_BYTES], record[RECORD_BYTES];
    } rows[KEYS];
};

static struct replicas {
    struct tables servers[DATABASES][SERVERS][SERVICES];
    int primaries[DATABASES]; /* which new connections reach */
    bool drops_connections;
} * replicas;

static void server_set_running(int database, int server, bool runs)
{
    for (int i = 0; i < SERVICES; i++)
        replicas->servers[database][server][i].timeline = runs ? 1 + database * SERVERS + server : 0;
}

/* The next server gets a copy of the primary. */
static void database_copy(int database)
{
    const int primary = replicas->primaries[database];
    memcpy(replicas->servers[database][primary + 1], replicas->servers[database][primary],
           sizeof replicas->servers[0][0]);
}

/* Connections to the old primary stay. */
static void database_promote_copy(int database)
{
    server_set_running(database, ++replicas->primaries[database], true);
}

/* The way of a request or of its response. */
static bool tables_are_reached(const struct tables *tables)
{
    enum { DROP_ONE_IN = 60, DELAY_ONE_IN = 20, DELAY_MS = 200 };
    es_sleep(es_random() % DELAY_ONE_IN ? 1 : (int64_t)(es_random() % DELAY_MS));
    return tables->timeline && !(replicas->drops_connections && es_random() % DROP_ONE_IN == 0);
}

/* The connection for a service's record of names. That is never there, and each write of it succeeds. */
static char names_connection;

static es_err replica_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                           void **out)
{
    const int database = atoi(address), index = strcmp(service, "right") == 0;
    (void)shards, (void)deadline_ns;
    if (strstr(service, "/names")) {
        *out = &names_connection;
        return ES_OK;
    }
    server_set_running(database, replicas->primaries[database], true);
    *out = &replicas->servers[database][replicas->primaries[database]][index];
    return es_store_check_id(address, 1 + index, address);
}

static void replica_close(void *connection)
{
    (void)connection;
}

static es_err replica_raise(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                            int64_t *fences)
{
    struct tables *tables = connection;
    (void)deadline_ns;
    if (connection == &names_connection)
        return ES_OK;
    if (!tables_are_reached(tables))
        return ES_ECLOSED;
    for (size_t i = 0; i < count; i++)
        fences[i] = ++tables->fences[shards[i]];
    return ES_OK;
}

/* Another machine may write while the caller reads. The writer keeps the copy until it exits. */
static es_bin bytes_copy(const uint8_t *bytes, size_t size)
{
    return es_bytes(memcpy(es_alloc(size + 1), bytes, size), size);
}

static es_err replica_load(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    static const struct table_row absent;
    const struct tables *tables = connection;
    (void)deadline_ns;
    if (connection == &names_connection)
        return ES_OK;
    if (!tables_are_reached(tables))
        return ES_ECLOSED;
    for (es_store_row *row = rows; row < rows + count; row++) {
        const struct table_row *stored =
            row->key.data[0] == 'i' ? &tables->rows[row->key.data[KEY_BYTES - 1]] : &absent;
        row->version = stored->version;
        row->state = bytes_copy(stored->state, stored->state_size);
        if (row->extra)
            *row->extra = (es_store_extra){.is_migrated = tables->is_migrated,
                                           .data = bytes_copy(stored->record, stored->record_size)};
    }
    return ES_OK;
}

static es_err tables_write(struct tables *tables, const es_store_row *row)
{
    struct table_row *stored = &tables->rows[row->key.data[KEY_BYTES - 1]];
    if (row->fence != tables->fences[row->shard])
        return ES_ECLOSED;
    if (row->version != stored->version)
        return ES_EEXIST;
    if (!row->extra || !tables->is_migrated)
        return ES_EINVAL;
    REQUIRE_INT(row->extra->data.size <= RECORD_BYTES, true);
    stored->shard = row->shard;
    stored->version = row->extra->next_version;
    stored->state_size = row->state.size;
    memcpy(stored->key, row->key.data, KEY_BYTES);
    memcpy(stored->state, row->state.data, row->state.size);
    if (row->extra->has_changed) {
        stored->due_ms = row->extra->due_ms;
        stored->record_size = row->extra->data.size;
        memcpy(stored->record, row->extra->data.data, stored->record_size);
    }
    return ES_OK;
}

static es_err replica_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    (void)deadline_ns;
    if (connection == &names_connection)
        return ES_OK;
    if (!tables_are_reached(connection))
        return ES_EBUSY;
    for (size_t i = 0; i < count; i++)
        rows[i].result = tables_write(connection, &rows[i]);
    return tables_are_reached(connection) ? ES_OK : ES_ECLOSED;
}

static es_err replica_list(void *connection, es_bin after, es_store_row *rows, size_t *count,
                           int64_t deadline_ns)
{
    const struct tables *tables = connection;
    *count = 0;
    for (int i = 0; i < KEYS && after.size == 0; i++) {
        if (tables->rows[i].version)
            rows[(*count)++] = (es_store_row){.key = es_bytes(tables->rows[i].key, KEY_BYTES)};
    }
    return replica_load(connection, rows, *count, deadline_ns);
}

static es_err replica_migrate(void *connection, int64_t deadline_ns)
{
    struct tables *tables = connection;
    (void)deadline_ns;
    tables->is_migrated = true;
    return tables_are_reached(tables) ? ES_OK : ES_ECLOSED;
}

static int due_compare(const void *a, const void *b)
{
    const es_store_due *first = a, *second = b;
    return (first->due_ms > second->due_ms) - (first->due_ms < second->due_ms);
}

/* All fit into one page. */
static es_err replica_list_due(void *connection, int32_t shard, const es_store_due *after, es_store_due *due,
                               size_t *count, int64_t deadline_ns)
{
    const struct tables *tables = connection;
    (void)deadline_ns;
    if (!tables_are_reached(tables))
        return ES_ECLOSED;
    *count = 0;
    for (const struct table_row *row = tables->rows; row < tables->rows + KEYS; row++) {
        if (row->shard == shard && row->due_ms && row->due_ms >= after->due_ms)
            due[(*count)++] = (es_store_due){.due_ms = row->due_ms, .key = es_bytes(row->key, KEY_BYTES)};
    }
    qsort(due, *count, sizeof *due, due_compare);
    return ES_OK;
}

static int64_t replica_timeline(const void *connection)
{
    return 1 + ((const struct tables *)connection - (const struct tables *)replicas->servers) / SERVICES;
}

static es_err replica_swap_mark(void *connection, struct esi_store_mark *mark, int64_t deadline_ns)
{
    struct tables *tables = connection;
    (void)deadline_ns;
    if (!tables_are_reached(tables))
        return ES_ECLOSED;
    if (tables->mark == mark->expected)
        tables->mark = mark->desired;
    mark->value = tables->mark;
    return tables_are_reached(tables) ? ES_OK : ES_ECLOSED;
}

static es_err replica_next_busy_service(void *connection, char *name, size_t size, int64_t deadline_ns)
{
    (void)connection, (void)size, (void)deadline_ns;
    name[0] = '\0';
    return ES_OK;
}

static es_store replica_store = {
    .is_shared = true,
    .connections = 2,
    .open = replica_open,
    .close = replica_close,
    .raise_fences = replica_raise,
    .load = replica_load,
    .commit = replica_commit,
    .list = replica_list,
    .migrate = replica_migrate,
    .list_due = replica_list_due,
};

static const struct esi_store_extension replica_extension = {
    .store = &replica_store,
    .timeline = replica_timeline,
    .swap_mark = replica_swap_mark,
    .next_busy_service = replica_next_busy_service,
};

#endif
