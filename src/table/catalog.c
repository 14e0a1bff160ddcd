/* catalog.c - finds the node's tables without a lock, and counts their memory for their owners. */
#include "table/catalog.h"

#include <stdlib.h>
#include "base/aged.h"
#include "platform/random.h"
#include "proc/node/hooks.h"
#include "proc/node/status.h"
#include "proc/process/charge.h"
#include "proc/process/memory.h"

/* A strong reference would pull glibc's allocator into a static program whose own has only the four functions
 * that glibc requires. */
#pragma weak aligned_alloc

enum { PROCESS_SLOTS_MAX = 1 << 28 };

/* base/aged.h: the memory of the first tables has three generations left. Not in a simulated world, where
 * a sweep would take a retired table for a leak. */
enum { AGED_TABLES = 2 };
#define AGED_ID ((UINT64_C(1) << 60) - 4 * ESI_TABLES_MAX)

pthread_mutex_t esi_catalog_lock = PTHREAD_MUTEX_INITIALIZER;
esi_sparse_page esi_catalog[ESI_CATALOG_PAGES];

/* By the slot of a process, whose control block has no space for it. */
static esi_sparse_page owned_bytes[PROCESS_SLOTS_MAX / ESI_SPARSE_PAGE_WORDS];

static struct {
    uint64_t count; /* of structs */
    struct esi_term_table *free;
    struct esi_map by_owner; /* the key is {owner, id} */
} tables;

/* Not esi_alloc(): pages outlive a simulated world, whose injected faults must not depend on earlier worlds. */
static bool sparse_reserve(esi_sparse_page *pages, uint64_t index)
{
    esi_sparse_page *page = &pages[index / ESI_SPARSE_PAGE_WORDS];
    if (!atomic_load(page))
        atomic_store(page, calloc(ESI_SPARSE_PAGE_WORDS, sizeof(uint64_t)));
    return atomic_load(page);
}

static _Atomic(uint64_t) *sparse_at(esi_sparse_page *pages, uint64_t index)
{
    return &atomic_load(&pages[index / ESI_SPARSE_PAGE_WORDS])[index % ESI_SPARSE_PAGE_WORDS];
}

/* The memory is never freed. NULL: there is none. */
static struct esi_term_table *catalog_allocate(void)
{
    enum { ALIGNMENT = _Alignof(struct esi_term_table), BYTES = sizeof(struct esi_term_table) };
    if (aligned_alloc) /* a leak checker wants a pointer to the start of a block */
        return aligned_alloc(ALIGNMENT, BYTES);
    const uintptr_t block = (uintptr_t)malloc(BYTES + ALIGNMENT - 1);
    return (struct esi_term_table *)((block + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT);
}

es_err esi_catalog_take(struct esi_term_table **out)
{
    if (tables.free) {
        *out = tables.free;
        tables.free = tables.free->next_free;
        return ES_OK;
    }
    if (tables.count == ESI_TABLES_MAX)
        return ES_ELIMIT;
    if ((esi_fail_is_armed() && esi_fail_injection()) || !sparse_reserve(esi_catalog, tables.count))
        return ES_ENOMEM;
    struct esi_term_table *table = catalog_allocate();
    if (!table)
        return ES_ENOMEM;
    memset(table, 0, sizeof *table);
    for (int i = 0; i < ESI_SHARDS; i++)
        esi_spin_init(&table->shards[i].lock);
    const uint64_t index = tables.count++;
    table->last_id = index + ESI_AGED_START(index < AGED_TABLES && !esi_node_is_simulated() ? AGED_ID : 0);
    atomic_store(sparse_at(esi_catalog, index), (uintptr_t)table);
    *out = table;
    return ES_OK;
}

void esi_catalog_give(struct esi_term_table *table)
{
    esi_assert(!table->id);
    esi_assert(!table->owner);
    if (!esi_fits_small((int64_t)(table->last_id + ESI_TABLES_MAX)))
        return; /* a handle has no space for its next generation, so it is retired */
    table->next_free = tables.free;
    tables.free = table;
}

bool esi_catalog_reserve(uint64_t owner, es_atom name)
{
    return sparse_reserve(owned_bytes, esi_process_place(owner)) &&
           (!name.w || sparse_reserve(esi_catalog, esi_catalog_index(es_from_atom(name))));
}

void esi_catalog_publish(struct esi_term_table *table, es_atom name)
{
    uint64_t secret[4];
    esi_assert(!table->id);
    esi_random_bytes(secret, sizeof secret);
    for (int i = 0; i < 4; i++)
        atomic_store(&table->secret[i], secret[i]);
    table->last_id += ESI_TABLES_MAX;
    atomic_store(&table->handle, name.w ? name.w : esi_word_of_small((int64_t)table->last_id));
    atomic_store(&table->id, table->last_id);
    if (name.w)
        atomic_store(sparse_at(esi_catalog, esi_catalog_index(es_from_atom(name))), (uintptr_t)table);
}

void esi_catalog_withdraw(struct esi_term_table *table)
{
    const es_table handle = {table->handle};
    atomic_store(&table->id, 0);
    if (es_is_atom(handle))
        atomic_store(sparse_at(esi_catalog, esi_catalog_index(handle)), 0);
}

/* relaxed: a sum that orders nothing. */
static void owner_add_bytes(uint64_t owner, int64_t bytes)
{
    atomic_fetch_add_explicit(sparse_at(owned_bytes, esi_process_place(owner)), (uint64_t)bytes,
                              memory_order_relaxed);
}

static int64_t owner_bytes(uint64_t owner)
{
    return (int64_t)esi_sparse_get(owned_bytes, esi_process_place(owner));
}

void esi_catalog_set_owner(struct esi_term_table *table, uint64_t owner)
{
    int64_t bytes = sizeof *table;
    for (int i = 0; i < ESI_SHARDS; i++)
        bytes += table->shards[i].counted_bytes;
    if (table->owner) {
        owner_add_bytes(table->owner, -bytes);
        esi_map_remove(&tables.by_owner, &table->by_owner);
    }
    table->owner = owner;
    if (owner) {
        owner_add_bytes(owner, bytes);
        esi_map_insert(&tables.by_owner, &table->by_owner, (struct esi_key){owner, table->id});
    }
}

struct esi_term_table *esi_catalog_next_owned(uint64_t owner, const struct esi_term_table *previous)
{
    struct esi_map_node *node =
        esi_map_next_after(&tables.by_owner, (struct esi_key){owner, previous ? previous->last_id : 0});
    return node && node->key.a == owner ? ESI_CONTAINER_OF(node, struct esi_term_table, by_owner) : NULL;
}

void esi_catalog_count(struct esi_term_table *table, struct esi_shard *shard)
{
    esi_assert(table->owner);
    const int64_t growth = shard->contents.bytes - shard->counted_bytes;
    shard->counted_bytes = shard->contents.bytes;
    owner_add_bytes(table->owner, growth);
    if (growth > 0)
        esi_catalog_check_limit(table->owner);
}

/* Reads whole words without synchronisation: the result is a hint. `extra` is freed only after the tables are gone. */
__attribute__((noinline, no_sanitize("thread"))) static bool owner_is_above_limit(uint64_t owner)
{
    const volatile struct esi_process *p = esi_process_slot(owner);
    const volatile struct esi_process_extra *extra = p ? p->extra : NULL;
    const size_t limit = extra ? extra->memory_limit_bytes : 0;
    if (!limit)
        return false;
    return (size_t)(p->memory_bytes + owner_bytes(owner) + esi_charged_total_bytes(owner)) > limit;
}

static void limit_arrive(struct esi_process *self, struct esi_message *signal)
{
    esi_message_free(signal);
    esi_memory_check(self);
}

static bool limit_must_end(struct esi_process *self, const struct esi_message *signal)
{
    (void)signal;
    return owner_is_above_limit(self->id);
}

void esi_catalog_check_limit(uint64_t owner)
{
    static const struct esi_signal_kind kind = {
        .name = "table_memory", .arrive = limit_arrive, .must_end = limit_must_end};
    struct esi_message *signal = owner_is_above_limit(owner) ? esi_message_new(0) : NULL;
    if (!signal) /* without memory, the next growth tries again */
        return;
    signal->kind = &kind;
    esi_signal_send(owner, signal);
}

static void catalog_fini(void)
{
    pthread_mutex_lock(&esi_catalog_lock);
    while (tables.by_owner.root) { /* of processes that did not end in time */
        struct esi_term_table *table =
            ESI_CONTAINER_OF(tables.by_owner.root, struct esi_term_table, by_owner);
        esi_catalog_set_owner(table, 0);
        esi_catalog_withdraw(table);
    }
    for (; tables.count; tables.count--)
        free((void *)(uintptr_t)atomic_exchange(sparse_at(esi_catalog, tables.count - 1), 0));
    tables.free = NULL;
    pthread_mutex_unlock(&esi_catalog_lock);
}

__attribute__((constructor(150))) static void catalog_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = catalog_fini};
    esi_node_hooks_add(&hooks);
    esi_table_hooks.owned_bytes = owner_bytes;
}
