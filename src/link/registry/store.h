/* link/registry/store.h - the keys, entries and waiters of all registries: ordered maps in partitions.
 *
 * The hash of a key chooses its partition, whose lock guards the key, its entries and its waiters. An index,
 * partitioned by process, finds the entries of a process. A thread holds at most one lock of each kind, and
 * takes that of the key first. All keys share only two atomic counters, for their order and their number.
 *
 * I1  A key exists while it has entries or waiters. Of the entries of a name, all but the last belong to
 *     processes that are ending: a name is free as soon as a monitor of its process can say `noproc`.
 * I2  An entry is made and removed on behalf of its process, or by the starter before that process runs.
 * I3  No process ends or waits under a lock, and the caller's terms are read once before one is taken.
 * I4  No visible order, and no end of a step, depends on a hash, so a simulated run repeats.
 * I5  If a name has waiters and no entry that is being started, its first waiter has been woken.
 * I6  An entry in the index is in its key too. So the lock of the index suffices to read its state, and the
 *     term of its key.
 *
 * Unless a comment says otherwise, the caller is in the runtime and holds the lock of the key. */
#ifndef LINK_REGISTRY_STORE_H
#define LINK_REGISTRY_STORE_H

#include <pthread.h>
#include "link/partition.h"
#include "proc/process/process.h"
#include "term/term_map.h"

/* The term of a group, which differs from that of any name. */
#define ESI_REGISTRY_GROUP(registry, key) es_lend(ES_TUPLE(es_am_members, registry, key))

/* Never freed, like its atom. Needs no lock; seq_cst. */
struct esi_registry {
    uint64_t atom;
    struct esi_registry *next;
    _Atomic(uint64_t) partitions[(ESI_PARTITIONS + 63) / 64]; /* a bit for each that has ever had a key */
    char apart[56];
    _Atomic(int64_t) key_count; /* of the keys whose entry_count is not 0 */
    char apart_from_next[56];
};

/* The search for deadlocks takes `lock` under its own lock and that of a timer wheel. Under it a thread
 * allocates, and wakes processes. */
struct esi_registry_partition {
    _Alignas(64) pthread_mutex_t lock;
    struct esi_map by_hash, by_registry;
};

/* Under `lock` a thread may allocate. */
struct esi_registry_index {
    _Alignas(64) pthread_mutex_t lock;
    struct esi_map by_process, starts;
};

struct esi_registry_key {
    struct esi_term_entry by_hash;   /* under {hash, serial}: its id, by which it is found after a pause */
    struct esi_map_node by_registry; /* under {the registry's atom, serial} */
    struct esi_registry *registry;
    struct esi_message *copy; /* of ES_VIA() or ESI_REGISTRY_GROUP() */
    struct esi_map entries, waiters;
    uint64_t last_serial; /* of its entries and waiters */
    int64_t entry_count;  /* without reserved entries */
};

/* An entry goes through these states in their order, or is ready from its beginning. */
enum esi_registry_state { ESI_REGISTRY_RESERVED, ESI_REGISTRY_STARTING, ESI_REGISTRY_READY };

/* One process with one key. */
struct esi_registry_entry {
    struct esi_map_node by_key;     /* under {0, its serial} */
    struct esi_map_node by_process; /* under {process, the key's serial} */
    struct esi_map_node in_starts;  /* under {process, 0}, while ESI_REGISTRY_STARTING */
    struct esi_registry_key *key;
    struct esi_message *value; /* NULL for a name */
    enum esi_registry_state state;
};

/* A process that waits for the outcome of another's start. It owns this record, as by es_own(). */
struct esi_registry_waiter {
    struct esi_map_node by_key; /* under {0, its serial} */
    struct esi_registry_key *key;
    struct esi_process *process;
    uint32_t cycle_mark; /* proc/process/cycle.h */
};

/* Only store.c changes it. */
struct esi_registries {
    struct esi_registry_partition partitions[ESI_PARTITIONS];
    struct esi_registry_index indexes[ESI_PARTITIONS];
    _Alignas(64) _Atomic(uint64_t) serial; /* of the newest key; seq_cst */
    _Alignas(64) _Atomic(bool) is_used;    /* an entry has been made */
};
extern struct esi_registries esi_registries;

/* ---- the locks; the caller does not hold one that it takes ---- */

/* A term that is looked up. */
struct esi_registry_lookup {
    es_term term;
    uint64_t hash;
    struct esi_registry_key *key; /* NULL: there is none */
};

static inline struct esi_registry_partition *esi_registry_partition(uint64_t hash)
{
    return &esi_registries.partitions[esi_partition_of(hash)];
}

static inline void esi_registries_lock(uint64_t hash)
{
    pthread_mutex_lock(&esi_registry_partition(hash)->lock);
}

static inline void esi_registries_unlock(uint64_t hash)
{
    pthread_mutex_unlock(&esi_registry_partition(hash)->lock);
}

/* Takes the lock of `term` and looks it up. After ES_EINVAL or ES_ENOMEM the lock is not held. */
ES_CHECKED es_err esi_registries_lock_key(es_term term, struct esi_registry_lookup *out);

/* Takes the lock of a key again, and returns the key; NULL: it is gone. */
struct esi_registry_key *esi_registries_lock_id(struct esi_key id);

/* Locks the index that has the entries of the process `id`. */
static inline struct esi_registry_index *esi_registry_index_lock(uint64_t id)
{
    struct esi_registry_index *index = &esi_registries.indexes[esi_partition_of(id)];
    pthread_mutex_lock(&index->lock);
    return index;
}

static inline void esi_registry_index_unlock(struct esi_registry_index *index)
{
    pthread_mutex_unlock(&index->lock);
}

/* Ends a public function: describes `error`, leaves the runtime, and returns `error`. Without the lock. */
es_err esi_registry_return(struct esi_process *self, const char *function, es_err error);

/* False: `self` has no entry. relaxed: by I2 a process that has one sees both flags. Without the lock. */
static inline bool esi_registries_may_know(struct esi_process *self)
{
    return atomic_load_explicit(&esi_registries.is_used, memory_order_relaxed) &&
           (atomic_load_explicit(&self->flags, memory_order_relaxed) & ESI_FLAG_KNOWN);
}

/* ---- reading; a `key` may be NULL, and a `cursor` is 0 at first ---- */

/* `key` is not NULL. It needs no lock while the caller has an entry or a waiter there. */
static inline uint64_t esi_registry_key_hash(const struct esi_registry_key *key)
{
    return key->by_hash.node.key.a;
}

static inline uint64_t esi_registry_entry_process(const struct esi_registry_entry *entry)
{
    return entry->by_process.key.a;
}

/* Returns the first node behind {a, *cursor} that has the same `a`, and moves the cursor to it; or NULL. */
struct esi_map_node *esi_registries_next(const struct esi_map *map, uint64_t a, uint64_t *cursor);

/* NULL: the registry has never had a key. Without the lock. */
struct esi_registry *esi_registries_find(uint64_t atom);

/* Each returns NULL if there is none. first() leaves out the entries of processes that are ending. */
struct esi_registry_entry *esi_registry_entry_next(const struct esi_registry_key *key, uint64_t *cursor);
struct esi_registry_entry *esi_registry_entry_first(const struct esi_registry_key *key);
struct esi_registry_entry *esi_registry_entry_find(const struct esi_registry_key *key, uint64_t id);

/* ---- changing ---- */

/* Gives `self`, which has none, an entry with the key of `lookup`. ES_ENOMEM. */
ES_CHECKED es_err esi_registry_entry_add(const struct esi_registry_lookup *lookup, struct esi_process *self,
                                         enum esi_registry_state state, struct esi_registry_entry **out);
void esi_registry_entry_remove(struct esi_registry_entry *entry);

/* Removes the entries of the process `id`, but at most a step (link/step.h). True: there may be more. Without
 * the lock. */
bool esi_registry_entries_remove_step(uint64_t id);

/* Exchanges `*value` with the entry's value, which is NULL at first. */
void esi_registry_entry_swap(struct esi_registry_entry *entry, struct esi_message **value);

/* Passes a reserved entry to `child`, which is being started. */
void esi_registry_entry_pass(struct esi_registry_entry *entry, struct esi_process *child);

/* Returns the entry under which `self` is being started, or NULL. Without the lock. */
struct esi_registry_entry *esi_registry_entry_starting(const struct esi_process *self);
void esi_registry_entry_ready(struct esi_registry_entry *entry);

/* A waiter joins the queue of its key at the end, and may leave it from any position. */
void esi_registry_waiter_add(struct esi_registry_waiter *waiter);
void esi_registry_waiter_remove(struct esi_registry_waiter *waiter);

/* Returns the process of a key's next waiter, or NULL. */
struct esi_process *esi_registry_waiter_next(const struct esi_registry_key *key, uint64_t *cursor);

#endif
