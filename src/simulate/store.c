/* simulate/store.c - the store of entities in a simulated world, and its faults.
 *
 * All its data is in one mapping, which has the same address on each machine. One process of one machine runs
 * at a time, and no change waits, so there is no lock. */
#include "simulate/store.h"

#include <engset/proc.h>
#include <string.h>
#include <sys/mman.h>
#include "base/assert.h"
#include "base/list.h"
#include "base/map.h"
#include "entity/key.h"
#include "cluster/store/extension.h"
#include "entity/store/writer.h"
#include "platform/clock.h"
#include "platform/injection.h"
#include "platform/random.h"
#include "platform/sim/world.h"

enum { STORE_ORDER = 28, STORE_BYTES = 1 << STORE_ORDER };
enum { LATENCY_MS = 1, DELAY_ORDER = 12, LATE_ORDER = 14, OUTAGE_ORDER = 12, OUTAGE_ONE_IN = 8 };

/* It has 2^order bytes. */
struct block {
    struct block *next_free;
    size_t order;
};

/* A node of a treap. It is never changed: a write replaces it. */
struct record {
    struct record *child[2];
    uint64_t priority;
    struct position {
        int64_t shard, due_ms; /* 0 but in the tree of times */
        es_bin key;
    } at;
    es_bin data;
    int64_t version;     /* of a row */
    struct record *time; /* of an extra; NULL: it has none */
    uint8_t bytes[];     /* the key, then the data */
};

/* What a commit does to one key. It has all its memory, so it is made whole or not at all. */
struct write {
    struct esi_map_node node;
    struct service *service;
    int64_t fence, old_version;
    int32_t shard;
    struct record *row;   /* its version is 0 for a deletion. NULL: this is a migration */
    struct record *extra; /* NULL: unchanged */
};

struct service {
    struct service *next;
    struct record *rows, *extras, *times;
    int32_t shards;
    bool is_migrated;
    int64_t fences[ESI_SHARDS_MAX];
    char name[];
};

struct connection {
    struct service *service;
    struct record *copies; /* for the results of the last call; a list through child[0] */
};

static struct memory_store {
    size_t used_bytes;
    struct block *free[STORE_ORDER + 1];
    struct service *services;
    struct esi_map late; /* writes whose callers have given up, by their time of arrival */
    uint64_t late_count, record_count;
    int64_t down_until_ns;
} * store;

/* ---------------------------------------------------------------- memory */

bool esi_memory_store_init(void)
{
    esi_assert(!store);
    void *memory =
        mmap(NULL, STORE_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (memory == MAP_FAILED)
        return false;
    store = memory;
    store->used_bytes = sizeof *store;
    return true;
}

void esi_memory_store_fini(void)
{
    if (store)
        (void)munmap(store, STORE_BYTES); /* its size is that of the mapping */
    store = NULL;
}

static void store_world_ends(struct esi_sim_event *event, bool is_over)
{
    (void)event;
    esi_assert(is_over);
    esi_memory_store_fini();
}

/* NULL: the store is full. */
static void *store_alloc(size_t size)
{
    size_t order = 0;
    while ((size_t)1 << order < sizeof(struct block) + size)
        order++;
    if (order > STORE_ORDER)
        return NULL;
    struct block *block = store->free[order];
    if (block) {
        store->free[order] = block->next_free;
        return block + 1;
    }
    if ((size_t)1 << order > STORE_BYTES - store->used_bytes)
        return NULL;
    block = (void *)((char *)store + store->used_bytes);
    block->order = order;
    store->used_bytes += (size_t)1 << order;
    return block + 1;
}

static void store_free(void *memory)
{
    if (!memory)
        return;
    struct block *block = (struct block *)memory - 1;
    block->next_free = store->free[block->order];
    store->free[block->order] = block;
}

static es_err store_fail_full(void)
{
    return es_fail(ES_ENOMEM, "the simulated store is full: it has %d MiB", STORE_BYTES >> 20);
}

/* ---------------------------------------------------------------- records */

/* NULL: the store is full. */
static struct record *record_new(struct position at, es_bin data)
{
    struct record *record = store_alloc(sizeof *record + at.key.size + data.size);
    if (!record)
        return NULL;
    *record = (struct record){.at = at, .data = es_bytes(record->bytes + at.key.size, data.size)};
    record->at.key.data = record->bytes;
    if (at.key.size > 0)
        memcpy(record->bytes, at.key.data, at.key.size);
    if (data.size > 0)
        memcpy(record->bytes + at.key.size, data.data, data.size);
    return record;
}

static void record_free(struct record *record)
{
    if (record)
        store_free(record->time);
    store_free(record);
}

static int position_compare(struct position a, struct position b)
{
    if (a.shard != b.shard)
        return a.shard < b.shard ? -1 : 1;
    if (a.due_ms != b.due_ms)
        return a.due_ms < b.due_ms ? -1 : 1;
    const size_t common = a.key.size < b.key.size ? a.key.size : b.key.size;
    const int order = common ? memcmp(a.key.data, b.key.data, common) : 0;
    return order ? order : (a.key.size > b.key.size) - (a.key.size < b.key.size);
}

/* Returns the link to the record at `at`, which is NULL if there is none. */
static struct record **tree_find(struct record **link, struct position at)
{
    while (*link) {
        const int order = position_compare(at, (*link)->at);
        if (order == 0)
            break;
        link = &(*link)->child[order > 0];
    }
    return link;
}

static const struct record *tree_next(const struct record *tree, struct position after)
{
    const struct record *next = NULL;
    while (tree) {
        const bool follows = position_compare(tree->at, after) > 0;
        if (follows)
            next = tree;
        tree = tree->child[!follows];
    }
    return next;
}

/* The priority is a hash of a counter, so that the world's random numbers stay as they are. */
static void tree_insert(struct record **link, struct record *record)
{
    const uint64_t mixed = ++store->record_count * UINT64_C(0x9e3779b97f4a7c15);
    record->priority = (mixed ^ mixed >> 32) * UINT64_C(0xbf58476d1ce4e5b9);
    while (*link && (*link)->priority > record->priority)
        link = &(*link)->child[position_compare(record->at, (*link)->at) > 0];
    struct record **ends[2] = {&record->child[0], &record->child[1]};
    for (struct record *rest = *link; rest;) {
        const bool side = position_compare(rest->at, record->at) > 0;
        *ends[side] = rest;
        ends[side] = &rest->child[!side];
        rest = rest->child[!side];
    }
    *ends[0] = *ends[1] = NULL;
    *link = record;
}

/* Returns the record that was at `at`, or NULL. */
static struct record *tree_take(struct record **tree, struct position at)
{
    struct record **link = tree_find(tree, at);
    struct record *record = *link;
    if (!record)
        return NULL;
    struct record *rest[2] = {record->child[0], record->child[1]};
    while (rest[0] && rest[1]) {
        const bool side = rest[1]->priority > rest[0]->priority;
        *link = rest[side];
        link = &rest[side]->child[!side];
        rest[side] = *link;
    }
    *link = rest[0] ? rest[0] : rest[1];
    return record;
}

/* ---------------------------------------------------------------- writes */

static void write_free(struct write *write)
{
    record_free(write->row);
    record_free(write->extra);
    store_free(write);
}

/* NULL: the store is full. */
static struct record *extra_new(const es_store_row *from)
{
    struct record *extra = record_new((struct position){.key = from->key}, from->extra->data);
    if (!extra || from->extra->due_ms <= 0)
        return extra;
    extra->time = record_new((struct position){from->shard, from->extra->due_ms, from->key}, (es_bin){0});
    if (extra->time)
        return extra;
    record_free(extra);
    return NULL;
}

/* Without `from` it is a migration. NULL: the store is full. */
static struct write *write_new(struct service *service, const es_store_row *from)
{
    struct write *write = store_alloc(sizeof *write);
    if (!write)
        return NULL;
    *write = (struct write){.service = service};
    if (!from)
        return write;
    esi_assert(from->shard < service->shards);
    esi_assert(!from->extra || service->is_migrated);
    const bool has_extra = from->extra && from->extra->has_changed;
    write->fence = from->fence;
    write->old_version = from->version;
    write->shard = from->shard;
    write->row = record_new((struct position){.key = from->key}, from->state);
    write->extra = has_extra ? extra_new(from) : NULL;
    if (!write->row || (has_extra && !write->extra)) {
        write_free(write);
        return NULL;
    }
    write->row->version = from->extra ? from->extra->next_version : from->version + 1;
    return write;
}

static void write_replace_extra(struct write *write)
{
    struct service *service = write->service;
    struct record *old = tree_take(&service->extras, write->extra->at);
    if (old && old->time)
        tree_take(&service->times, old->time->at);
    record_free(old);
    if (write->extra->data.size == 0)
        return;
    tree_insert(&service->extras, write->extra);
    if (write->extra->time)
        tree_insert(&service->times, write->extra->time);
    write->extra = NULL;
}

/* The service takes the records that it stores. */
static es_err write_apply(struct write *write)
{
    struct service *service = write->service;
    if (!write->row) {
        service->is_migrated = true;
        return ES_OK;
    }
    if (write->fence != service->fences[write->shard])
        return ES_ECLOSED;
    const struct record *old = *tree_find(&service->rows, write->row->at);
    if (write->old_version != (old ? old->version : 0))
        return ES_EEXIST;
    record_free(tree_take(&service->rows, write->row->at));
    if (write->row->version) {
        tree_insert(&service->rows, write->row);
        write->row = NULL;
    }
    if (write->extra)
        write_replace_extra(write);
    return ES_OK;
}

/* Frees `write`, and returns its result. */
static es_err write_finish(struct write *write)
{
    const es_err result = write_apply(write);
    write_free(write);
    return result;
}

/* ---------------------------------------------------------------- time and faults */

/* Returns a time of up to 2^order ms. Each order of magnitude is about as likely. */
static int64_t store_draw_ms(unsigned order)
{
    const uint64_t limit = UINT64_C(2) << (esi_random_u64() % order);
    return 1 + (int64_t)(esi_random_u64() % limit);
}

/* The way of a request to the store, or of its answer. */
static es_err store_transmit(int64_t deadline_ns)
{
    const int64_t left_ms = (deadline_ns - es_now_ns()) / ESI_NS_PER_MS;
    const int64_t delay_ms = esi_injections(ESI_INJECTION_DELAY) ? store_draw_ms(DELAY_ORDER) : LATENCY_MS;
    if (left_ms > 0)
        es_sleep(delay_ms < left_ms ? delay_ms : left_ms);
    if (delay_ms > left_ms)
        return es_fail(ES_ETIMEOUT, "the simulated store did not respond in time");
    if (!esi_injections(ESI_INJECTION_DISK))
        return ES_OK;
    if (esi_random_u64() % OUTAGE_ONE_IN == 0)
        store->down_until_ns = es_now_ns() + store_draw_ms(OUTAGE_ORDER) * ESI_NS_PER_MS;
    return es_fail(ES_ECLOSED, "the connection to the simulated store is lost");
}

/* After ES_OK the request has arrived, behind the late commits that were due. ES_EBUSY: it was not sent. */
static es_err store_request(int64_t deadline_ns)
{
    if (es_now_ns() < store->down_until_ns)
        return es_fail(ES_EBUSY, "the simulated store is down");
    const es_err error = store_transmit(deadline_ns);
    for (;;) {
        struct esi_map_node *node = esi_map_first(&store->late);
        if (!node || node->key.a > esi_clock_now_ns())
            return error;
        esi_map_remove(&store->late, node);
        write_finish(ESI_CONTAINER_OF(node, struct write, node));
    }
}

/* Without `rows` it is a migration. */
static void store_commit_late(struct service *service, const es_store_row *rows, size_t count)
{
    const int64_t arrival_ns = es_now_ns() + store_draw_ms(LATE_ORDER) * ESI_NS_PER_MS;
    for (size_t i = 0; i < count; i++) {
        struct write *write = write_new(service, rows ? &rows[i] : NULL);
        if (write)
            esi_map_insert(&store->late, &write->node,
                           (struct esi_key){(uint64_t)arrival_ns, store->late_count++});
    }
}

/* ---------------------------------------------------------------- engset/store.h */

/* Finds or makes the service. NULL: the store is full. */
static struct service *store_service(const char *name, int32_t shards)
{
    for (struct service *service = store->services; service; service = service->next)
        if (strcmp(service->name, name) == 0)
            return service;
    const size_t name_size = strlen(name) + 1;
    struct service *service = store_alloc(sizeof *service + name_size);
    if (!service)
        return NULL;
    memset(service, 0, sizeof *service);
    memcpy(service->name, name, name_size);
    service->shards = shards;
    service->next = store->services;
    store->services = service;
    return service;
}

static es_err store_open(const char *address, const char *name, int32_t shards, int64_t deadline_ns,
                         void **out)
{
    static struct esi_sim_event end_of_world;
    (void)address;
    if (!store) {
        if (!esi_memory_store_init())
            return es_fail(ES_ENOMEM, "there is no memory for the simulated store");
        esi_sim_at(&end_of_world, ESI_NO_DEADLINE, store_world_ends);
    }
    const es_err error = store_request(deadline_ns);
    if (error != ES_OK)
        return error;
    struct service *service = store_service(name, shards);
    if (!service)
        return store_fail_full();
    if (service->shards != shards)
        return esi_store_check_shards("the simulated store", (uint64_t)service->shards, shards);
    struct connection *connection = store_alloc(sizeof *connection);
    if (!connection)
        return store_fail_full();
    *connection = (struct connection){.service = service};
    *out = connection;
    return ES_OK;
}

static void connection_free_copies(struct connection *connection)
{
    while (connection->copies) {
        struct record *copy = connection->copies;
        connection->copies = copy->child[0];
        record_free(copy);
    }
}

/* Another connection may replace a record while the caller reads it. False: the store is full. */
static bool connection_copy(struct connection *connection, es_bin bytes, es_bin *out)
{
    struct record *copy = record_new((struct position){0}, bytes);
    if (!copy)
        return false;
    copy->child[0] = connection->copies;
    connection->copies = copy;
    *out = copy->data;
    return true;
}

static void store_close(void *opened)
{
    connection_free_copies(opened);
    store_free(opened);
}

static es_err store_raise_fences(void *opened, const int32_t *shards, size_t count, int64_t deadline_ns,
                                 int64_t *fences)
{
    const struct connection *connection = opened;
    const es_err error = store_request(deadline_ns);
    if (error != ES_OK)
        return error;
    for (size_t i = 0; i < count; i++)
        fences[i] = ++connection->service->fences[shards[i]];
    return store_transmit(deadline_ns);
}

static es_err store_load(void *opened, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    struct connection *connection = opened;
    const es_err error = store_request(deadline_ns);
    if (error != ES_OK)
        return error;
    connection_free_copies(connection);
    for (size_t i = 0; i < count; i++) {
        const struct position at = {.key = rows[i].key};
        const struct record *row = *tree_find(&connection->service->rows, at);
        rows[i].version = row ? row->version : 0;
        rows[i].state = es_bytes("", 0);
        if (row && !connection_copy(connection, row->data, &rows[i].state))
            return store_fail_full();
        if (!rows[i].extra)
            continue;
        const struct record *extra = *tree_find(&connection->service->extras, at);
        rows[i].extra->is_migrated = connection->service->is_migrated;
        if (extra && !connection_copy(connection, extra->data, &rows[i].extra->data))
            return store_fail_full();
    }
    return store_transmit(deadline_ns);
}

static es_err store_commit(void *opened, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    const struct connection *connection = opened;
    const es_err error = store_request(deadline_ns);
    if (error != ES_OK && error != ES_EBUSY)
        store_commit_late(connection->service, rows, count);
    if (error != ES_OK)
        return error;
    for (size_t i = 0; i < count; i++) {
        struct write *write = write_new(connection->service, &rows[i]);
        if (!write)
            return store_fail_full();
        rows[i].result = write_finish(write);
    }
    return store_transmit(deadline_ns);
}

static es_err store_list(void *opened, es_bin after, es_store_row *rows, size_t *count, int64_t deadline_ns)
{
    struct connection *connection = opened;
    const es_err error = store_request(deadline_ns);
    if (error != ES_OK)
        return error;
    const struct record *tree = connection->service->rows;
    const struct record *row = tree_next(tree, (struct position){.key = after});
    connection_free_copies(connection); /* `after` may be one of them */
    size_t found = 0;
    for (; row && found < *count; found++) {
        es_store_row *out = &rows[found];
        *out = (es_store_row){.version = row->version};
        if (!connection_copy(connection, row->at.key, &out->key) ||
            !connection_copy(connection, row->data, &out->state))
            return store_fail_full();
        row = tree_next(tree, row->at);
    }
    *count = found;
    return store_transmit(deadline_ns);
}

static es_err store_migrate(void *opened, int64_t deadline_ns)
{
    const struct connection *connection = opened;
    const es_err error = store_request(deadline_ns);
    if (error != ES_OK && error != ES_EBUSY)
        store_commit_late(connection->service, NULL, 1);
    if (error != ES_OK)
        return error;
    connection->service->is_migrated = true;
    return store_transmit(deadline_ns);
}

static es_err store_list_due(void *opened, int32_t shard, const es_store_due *after, es_store_due *due,
                             size_t *count, int64_t deadline_ns)
{
    struct connection *connection = opened;
    const es_err error = store_request(deadline_ns);
    if (error != ES_OK)
        return error;
    const struct record *tree = connection->service->times;
    const struct record *time = tree_next(tree, (struct position){shard, after->due_ms, after->key});
    connection_free_copies(connection); /* the key of `after` may be one of them */
    size_t found = 0;
    for (; time && time->at.shard == shard && found < *count; found++) {
        due[found] = (es_store_due){.due_ms = time->at.due_ms};
        if (!connection_copy(connection, time->at.key, &due[found].key))
            return store_fail_full();
        time = tree_next(tree, time->at);
    }
    *count = found;
    return store_transmit(deadline_ns);
}

__attribute__((constructor(150))) static void store_register(void)
{
    static const es_store functions = {.is_shared = true,
                                       .connections = 2,
                                       .open = store_open,
                                       .close = store_close,
                                       .raise_fences = store_raise_fences,
                                       .load = store_load,
                                       .commit = store_commit,
                                       .list = store_list,
                                       .migrate = store_migrate,
                                       .list_due = store_list_due};
    esi_simulated_store = &functions;
}
