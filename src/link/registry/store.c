/* store.c - keeps the maps and counts of the registries, and the invariants of store.h. */
#include "link/registry/store.h"

#include <stdlib.h>
#include <sys/auxv.h>
#include "base/alloc.h"
#include "link/known.h"
#include "link/step.h"
#include "proc/process/charge.h"
#include "proc/schedule/schedule.h"
#include "term/scan.h"

enum { REDUCTIONS_A_CALL = 4 };

struct esi_registries esi_registries;

/* Chains that only grow, at their heads. seq_cst. */
static _Atomic(struct esi_registry *) registries_by_atom[ESI_PARTITIONS];

/* Keeps clients from choosing keys that collide. */
static uint64_t store_secret[2];

/* Not from esi_random_bytes(): only the first of several simulated worlds would draw from its seed. */
__attribute__((constructor(150))) static void store_choose_secret(void)
{
    memcpy(store_secret, (const void *)getauxval(AT_RANDOM), sizeof store_secret);
}

static void store_insert(struct esi_map *map, struct esi_map_node *node, uint64_t a, uint64_t b)
{
    const bool is_new = esi_map_insert(map, node, (struct esi_key){a, b});
    esi_assert(is_new);
}

struct esi_map_node *esi_registries_next(const struct esi_map *map, uint64_t a, uint64_t *cursor)
{
    struct esi_map_node *node = esi_map_next_after(map, (struct esi_key){a, *cursor});
    if (!node || node->key.a != a)
        return NULL;
    *cursor = node->key.b;
    return node;
}

/* ---- the locks ---- */

es_err esi_registries_lock_key(es_term term, struct esi_registry_lookup *out)
{
    size_t words;
    *out = (struct esi_registry_lookup){.term = term};
    es_err error = esi_scan_digest(term, store_secret, &words, &out->hash);
    if (error != ES_OK)
        return error;
    esi_registries_lock(out->hash);
    struct esi_term_entry *entry;
    error = esi_term_map_search(&esi_registry_partition(out->hash)->by_hash, term, out->hash, &entry);
    if (error != ES_OK)
        esi_registries_unlock(out->hash);
    out->key = entry ? ESI_CONTAINER_OF(entry, struct esi_registry_key, by_hash) : NULL;
    return error;
}

struct esi_registry_key *esi_registries_lock_id(struct esi_key id)
{
    esi_registries_lock(id.a);
    struct esi_map_node *node = esi_map_find(&esi_registry_partition(id.a)->by_hash, id);
    return node ? ESI_CONTAINER_OF(node, struct esi_registry_key, by_hash.node) : NULL;
}

es_err esi_registry_return(struct esi_process *self, const char *function, es_err error)
{
    if (error != ES_OK)
        esi_fail(self, error, "%s: %s", function,
                 error == ES_EINVAL    ? "a key, a value or a message cannot be a pattern"
                 : error == ES_ENOPROC ? "only a process may call this"
                                       : es_strerror(error));
    if (self) {
        esi_charge(self, REDUCTIONS_A_CALL);
        esi_leave();
    }
    return error;
}

/* ---- registries ---- */

static struct esi_registry *registry_find_in(struct esi_registry *chain, uint64_t atom)
{
    while (chain && chain->atom != atom)
        chain = chain->next;
    return chain;
}

struct esi_registry *esi_registries_find(uint64_t atom)
{
    return registry_find_in(registries_by_atom[esi_partition_of(atom)], atom);
}

/* Not esi_alloc(): a registry outlives a simulated world, whose injected faults must not depend on earlier
 * worlds. */
static struct esi_registry *registry_find_or_add(uint64_t atom)
{
    _Atomic(struct esi_registry *) *head = &registries_by_atom[esi_partition_of(atom)];
    for (;;) {
        struct esi_registry *chain = atomic_load(head);
        struct esi_registry *registry = registry_find_in(chain, atom);
        if (registry)
            return registry;
        registry = calloc(1, sizeof *registry);
        if (!registry)
            return NULL;
        registry->atom = atom;
        registry->next = chain;
        if (atomic_compare_exchange_strong(head, &chain, registry))
            return registry;
        free(registry);
    }
}

static void registry_note_partition(struct esi_registry *registry, unsigned partition)
{
    _Atomic(uint64_t) *word = &registry->partitions[partition / 64];
    const uint64_t bit = UINT64_C(1) << partition % 64;
    if (!(atomic_load(word) & bit))
        atomic_fetch_or(word, bit);
}

/* ---- keys ---- */

static struct esi_registry_key *key_new(const struct esi_registry_lookup *lookup)
{
    const uint64_t atom = es_tuple_get(lookup->term, 1).w;
    struct esi_registry_key *key = esi_alloc_zeroed(1, sizeof *key);
    if (!key || esi_message_copy(lookup->term, &key->copy) != ES_OK)
        goto free_key;
    key->registry = registry_find_or_add(atom);
    if (!key->registry)
        goto free_copy;
    registry_note_partition(key->registry, esi_partition_of(lookup->hash));
    struct esi_registry_partition *partition = esi_registry_partition(lookup->hash);
    const uint64_t serial = atomic_fetch_add(&esi_registries.serial, 1) + 1;
    esi_term_map_insert(&partition->by_hash, &key->by_hash, key->copy->term, lookup->hash, serial);
    store_insert(&partition->by_registry, &key->by_registry, atom, serial);
    return key;

free_copy:
    esi_message_free(key->copy);
free_key:
    esi_free(key);
    return NULL;
}

static void key_count_entries(struct esi_registry_key *key, int more)
{
    if (key->entry_count == 0)
        atomic_fetch_add(&key->registry->key_count, 1);
    key->entry_count += more;
    if (key->entry_count == 0)
        atomic_fetch_sub(&key->registry->key_count, 1);
    esi_assert(key->entry_count >= 0);
}

/* I5. Only one waiter can start the next process, so one is woken. It wakes the next when it leaves. A
 * suspended waiter would hold up those behind it, so the next one is woken too. */
static void key_wake_first(const struct esi_registry_key *key)
{
    uint64_t cursor = 0;
    for (struct esi_process *p; (p = esi_registry_waiter_next(key, &cursor));) {
        const bool is_suspended = p->state == ES_STATE_SUSPENDED;
        esi_wake(p);
        if (!is_suspended)
            return;
    }
}

static void key_free_if_unused(struct esi_registry_key *key)
{
    if (key->entries.root || key->waiters.root)
        return;
    esi_assert(key->entry_count == 0);
    struct esi_registry_partition *partition = esi_registry_partition(esi_registry_key_hash(key));
    esi_term_map_remove(&partition->by_hash, &key->by_hash);
    esi_map_remove(&partition->by_registry, &key->by_registry);
    esi_message_free(key->copy);
    esi_free(key);
}

/* ---- entries ---- */

struct esi_registry_entry *esi_registry_entry_next(const struct esi_registry_key *key, uint64_t *cursor)
{
    struct esi_map_node *node = key ? esi_registries_next(&key->entries, 0, cursor) : NULL;
    return node ? ESI_CONTAINER_OF(node, struct esi_registry_entry, by_key) : NULL;
}

struct esi_registry_entry *esi_registry_entry_first(const struct esi_registry_key *key)
{
    uint64_t cursor = 0;
    for (struct esi_registry_entry *entry; (entry = esi_registry_entry_next(key, &cursor));)
        if (esi_known_is_alive(esi_registry_entry_process(entry)))
            return entry;
    return NULL;
}

struct esi_registry_entry *esi_registry_entry_find(const struct esi_registry_key *key, uint64_t id)
{
    if (!key || !key->entries.root)
        return NULL;
    /* A name seldom has another entry, so this saves the second lock. */
    struct esi_registry_entry *root = ESI_CONTAINER_OF(key->entries.root, struct esi_registry_entry, by_key);
    if (esi_registry_entry_process(root) == id)
        return root;
    struct esi_registry_index *index = esi_registry_index_lock(id);
    struct esi_map_node *node =
        esi_map_find(&index->by_process, (struct esi_key){id, key->by_hash.node.key.b});
    esi_registry_index_unlock(index);
    return node ? ESI_CONTAINER_OF(node, struct esi_registry_entry, by_process) : NULL;
}

/* Each entry is charged for the whole key, because any of them may be the last to hold it. */
static size_t entry_bytes(const struct esi_registry_entry *entry)
{
    const size_t key_bytes = sizeof *entry->key + entry->key->copy->size_bytes;
    const size_t value_bytes = entry->value ? entry->value->size_bytes : 0;
    return sizeof *entry + key_bytes + value_bytes;
}

/* relaxed: by I2 the process reads the flag after this, when it ends. */
static void entry_assign(struct esi_registry_entry *entry, struct esi_process *p)
{
    atomic_fetch_or_explicit(&p->flags, ESI_FLAG_KNOWN, memory_order_relaxed);
    esi_memory_charge(p->id, ESI_CHARGE_REGISTRY, entry_bytes(entry));
    struct esi_registry_index *index = esi_registry_index_lock(p->id);
    store_insert(&index->by_process, &entry->by_process, p->id, entry->key->by_hash.node.key.b);
    if (entry->state == ESI_REGISTRY_STARTING)
        store_insert(&index->starts, &entry->in_starts, p->id, 0);
    esi_registry_index_unlock(index);
}

/* With the lock of `index`; that of the key is not needed (I2). The entry keeps the id of its process. */
static void index_remove(struct esi_registry_index *index, struct esi_registry_entry *entry)
{
    esi_map_remove(&index->by_process, &entry->by_process);
    if (entry->state == ESI_REGISTRY_STARTING)
        esi_map_remove(&index->starts, &entry->in_starts);
    esi_memory_credit(esi_registry_entry_process(entry), ESI_CHARGE_REGISTRY, entry_bytes(entry));
}

static void entry_unassign(struct esi_registry_entry *entry)
{
    struct esi_registry_index *index = esi_registry_index_lock(esi_registry_entry_process(entry));
    index_remove(index, entry);
    esi_registry_index_unlock(index);
}

es_err esi_registry_entry_add(const struct esi_registry_lookup *lookup, struct esi_process *self,
                              enum esi_registry_state state, struct esi_registry_entry **out)
{
    esi_assert(state != ESI_REGISTRY_STARTING);
    struct esi_registry_entry *entry = esi_alloc_zeroed(1, sizeof *entry);
    if (!entry)
        return ES_ENOMEM;
    entry->key = lookup->key ? lookup->key : key_new(lookup);
    if (!entry->key) {
        esi_free(entry);
        return ES_ENOMEM;
    }
    entry->state = state;
    if (state == ESI_REGISTRY_READY)
        key_count_entries(entry->key, 1);
    store_insert(&entry->key->entries, &entry->by_key, 0, ++entry->key->last_serial);
    entry_assign(entry, self);
    /* relaxed: see esi_registries_may_know(). The load spares the cache line a write. */
    if (!atomic_load_explicit(&esi_registries.is_used, memory_order_relaxed))
        atomic_store_explicit(&esi_registries.is_used, true, memory_order_relaxed);
    *out = entry;
    return ES_OK;
}

/* `entry` has left the index. */
static void entry_free(struct esi_registry_entry *entry)
{
    esi_map_remove(&entry->key->entries, &entry->by_key);
    if (entry->state != ESI_REGISTRY_RESERVED)
        key_count_entries(entry->key, -1);
    key_wake_first(entry->key);
    key_free_if_unused(entry->key);
    if (entry->value)
        esi_message_free(entry->value);
    esi_free(entry);
}

void esi_registry_entry_remove(struct esi_registry_entry *entry)
{
    entry_unassign(entry);
    entry_free(entry);
}

/* Not inlined: its caller may move to another thread between two calls. */
__attribute__((noinline)) bool esi_registry_entries_remove_step(uint64_t id)
{
    struct esi_registry_entry *entries[ESI_STEP_ENTRIES];
    uint64_t cursor = 0;
    int count = 0;
    struct esi_registry_index *index = esi_registry_index_lock(id);
    for (; count < ESI_STEP_ENTRIES; count++) {
        struct esi_map_node *node = esi_registries_next(&index->by_process, id, &cursor);
        if (!node)
            break;
        entries[count] = ESI_CONTAINER_OF(node, struct esi_registry_entry, by_process);
        index_remove(index, entries[count]);
    }
    esi_registry_index_unlock(index);
    for (int i = 0; i < count; i++) { /* by I2 no other thread frees them */
        const uint64_t hash = esi_registry_key_hash(entries[i]->key);
        esi_registries_lock(hash);
        entry_free(entries[i]);
        esi_registries_unlock(hash);
    }
    return count == ESI_STEP_ENTRIES;
}

void esi_registry_entry_swap(struct esi_registry_entry *entry, struct esi_message **value)
{
    struct esi_message *old = entry->value;
    const uint64_t id = esi_registry_entry_process(entry);
    if (old)
        esi_memory_credit(id, ESI_CHARGE_REGISTRY, old->size_bytes);
    entry->value = *value;
    esi_memory_charge(id, ESI_CHARGE_REGISTRY, entry->value->size_bytes);
    *value = old;
}

void esi_registry_entry_pass(struct esi_registry_entry *entry, struct esi_process *child)
{
    esi_assert(entry->state == ESI_REGISTRY_RESERVED);
    entry_unassign(entry);
    entry->state = ESI_REGISTRY_STARTING;
    entry_assign(entry, child);
    key_count_entries(entry->key, 1);
}

struct esi_registry_entry *esi_registry_entry_starting(const struct esi_process *self)
{
    struct esi_registry_index *index = esi_registry_index_lock(self->id);
    struct esi_map_node *node = esi_map_find(&index->starts, (struct esi_key){self->id, 0});
    esi_registry_index_unlock(index);
    return node ? ESI_CONTAINER_OF(node, struct esi_registry_entry, in_starts) : NULL;
}

void esi_registry_entry_ready(struct esi_registry_entry *entry)
{
    esi_assert(entry->state == ESI_REGISTRY_STARTING);
    struct esi_registry_index *index = esi_registry_index_lock(esi_registry_entry_process(entry));
    esi_map_remove(&index->starts, &entry->in_starts);
    entry->state = ESI_REGISTRY_READY;
    esi_registry_index_unlock(index);
}

/* ---- waiters ---- */

void esi_registry_waiter_add(struct esi_registry_waiter *waiter)
{
    store_insert(&waiter->key->waiters, &waiter->by_key, 0, ++waiter->key->last_serial);
}

void esi_registry_waiter_remove(struct esi_registry_waiter *waiter)
{
    esi_map_remove(&waiter->key->waiters, &waiter->by_key);
    key_wake_first(waiter->key);
    key_free_if_unused(waiter->key);
}

struct esi_process *esi_registry_waiter_next(const struct esi_registry_key *key, uint64_t *cursor)
{
    struct esi_map_node *node = key ? esi_registries_next(&key->waiters, 0, cursor) : NULL;
    return node ? ESI_CONTAINER_OF(node, struct esi_registry_waiter, by_key)->process : NULL;
}
