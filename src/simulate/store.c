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

/* A row is never changed: a write replaces it. */
struct row {
    struct esi_map_node node;
    struct service *service;
    int64_t fence, version;
    int32_t shard;
    size_t key_size, state_size;
    uint8_t bytes[]; /* the key, then the state */
};

struct service {
    struct service *next;
    struct esi_map rows; /* by the hash of the key, and a number among the keys with that hash */
    int32_t shards;
    int64_t fences[ESI_SHARDS_MAX];
    char name[];
};

struct connection {
    struct service *service;
    uint8_t *states; /* of the last load */
};

static struct memory_store {
    size_t used_bytes;
    struct block *free[STORE_ORDER + 1];
    struct service *services;
    struct esi_map late; /* rows of commits whose callers have given up, by their time of arrival */
    uint64_t late_count;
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

/* ---------------------------------------------------------------- rows */

/* Returns the row of `key`, or NULL. `*slot` is where it stands, or would. */
static struct row *row_find(const struct service *service, es_bin key, struct esi_key *slot)
{
    for (*slot = (struct esi_key){esi_entity_key_hash(key), 0};; slot->b++) {
        struct esi_map_node *node = esi_map_find(&service->rows, *slot);
        if (!node)
            return NULL;
        struct row *row = ESI_CONTAINER_OF(node, struct row, node);
        if (row->key_size == key.size && memcmp(row->bytes, key.data, key.size) == 0)
            return row;
    }
}

static struct row *row_new(struct service *service, const es_store_row *from)
{
    esi_assert(from->shard < service->shards);
    struct row *row = store_alloc(sizeof *row + from->key.size + from->state.size);
    if (!row)
        return NULL;
    *row = (struct row){.service = service,
                        .fence = from->fence,
                        .version = from->version + 1,
                        .shard = from->shard,
                        .key_size = from->key.size,
                        .state_size = from->state.size};
    memcpy(row->bytes, from->key.data, row->key_size);
    if (row->state_size > 0)
        memcpy(row->bytes + row->key_size, from->state.data, row->state_size);
    return row;
}

/* Stores `row`, or frees it. Returns its result. */
static es_err row_write(struct row *row)
{
    struct service *service = row->service;
    struct esi_key slot;
    struct row *old = row_find(service, es_bytes(row->bytes, row->key_size), &slot);
    const bool is_fenced = row->fence != service->fences[row->shard];
    if (is_fenced || row->version != (old ? old->version : 0) + 1) {
        store_free(row);
        return is_fenced ? ES_ECLOSED : ES_EEXIST;
    }
    if (old)
        esi_map_remove(&service->rows, &old->node);
    store_free(old);
    esi_map_insert(&service->rows, &row->node, slot);
    return ES_OK;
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
        return es_fail(ES_ETIMEOUT, "the simulated store has not answered in time");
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
        row_write(ESI_CONTAINER_OF(node, struct row, node));
    }
}

static void store_commit_late(struct service *service, const es_store_row *rows, size_t count)
{
    const int64_t arrival_ns = es_now_ns() + store_draw_ms(LATE_ORDER) * ESI_NS_PER_MS;
    for (size_t i = 0; i < count; i++) {
        struct row *row = row_new(service, &rows[i]);
        if (row)
            esi_map_insert(&store->late, &row->node,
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
        return es_fail(ES_EINVAL, "the store has %d shards for %s, not %d: set .shards to that number",
                       service->shards, name, shards);
    struct connection *connection = store_alloc(sizeof *connection);
    if (!connection)
        return store_fail_full();
    *connection = (struct connection){.service = service};
    *out = connection;
    return ES_OK;
}

static void store_close(void *opened)
{
    struct connection *connection = opened;
    store_free(connection->states);
    store_free(connection);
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
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        struct esi_key slot;
        const struct row *row = row_find(connection->service, rows[i].key, &slot);
        rows[i].version = row ? row->version : 0;
        rows[i].state = row ? es_bytes(row->bytes + row->key_size, row->state_size) : es_bytes("", 0);
        size += rows[i].state.size;
    }

    /* Another connection may replace the rows while the caller reads them. */
    store_free(connection->states);
    connection->states = store_alloc(size);
    uint8_t *copy = connection->states;
    if (!copy)
        return store_fail_full();
    for (size_t i = 0; i < count; i++) {
        memcpy(copy, rows[i].state.data, rows[i].state.size);
        rows[i].state.data = copy;
        copy += rows[i].state.size;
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
        struct row *row = row_new(connection->service, &rows[i]);
        if (!row)
            return store_fail_full();
        rows[i].result = row_write(row);
    }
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
                                       .commit = store_commit};
    esi_simulated_store = &functions;
}
