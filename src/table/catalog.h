/* table/catalog.h - the node's tables: finds them without a lock, and counts their memory for their owners.
 *
 * A struct esi_term_table is reused, but not freed while the node has processes. A caller therefore reads `id`
 * (acquire), then the other atomic fields (relaxed), and then locks a shard. If `id` is still the same, all that it
 * read belongs to that table. */
#ifndef TABLE_CATALOG_H
#define TABLE_CATALOG_H

#include <engset/table.h>
#include "table/shard.h"
#include "term/atom.h"

enum { ESI_TABLES_MAX = 1 << 20 };

struct esi_term_table {
    /* Written under esi_catalog_lock and the locks of all shards. */
    _Atomic(uint64_t) id;        /* generation * ESI_TABLES_MAX + index; 0: it is no table */
    _Atomic(uint64_t) handle;    /* the word of its es_table */
    _Atomic(uint64_t) secret[4]; /* the seed of esi_hash_of(), and the key of esi_scan_digest() */
    _Atomic(es_table_kind) kind;
    es_table_access access;
    uint64_t owner;

    /* Guarded by esi_catalog_lock. */
    uint64_t last_id, heir;
    bool survives_restart;
    struct esi_message *transfer; /* for the heir, allocated in advance; or NULL */
    union {
        struct esi_map_node by_owner;
        struct esi_attachment garbage; /* after its end: of the process that frees the entries */
        struct esi_term_table *next_free;
    };

    struct esi_shard shards[ESI_SHARDS]; /* only a set uses more than the first */
};

/* Taken in the runtime, before any shard's lock. */
extern pthread_mutex_t esi_catalog_lock;

/* A sparse array of words is an array of pointers to pages, which are never freed. */
enum { ESI_SPARSE_PAGE_WORDS = 1 << 14 };
typedef _Atomic(_Atomic(uint64_t) *) esi_sparse_page;

/* acquire, both: pair with the stores in catalog.c. */
ESI_INLINE uint64_t esi_sparse_get(esi_sparse_page *pages, uint64_t index)
{
    _Atomic(uint64_t) *page =
        atomic_load_explicit(&pages[index / ESI_SPARSE_PAGE_WORDS], memory_order_acquire);
    return page ? atomic_load_explicit(&page[index % ESI_SPARSE_PAGE_WORDS], memory_order_acquire) : 0;
}

/* The addresses of the tables: by index, and behind these by the number of the name's atom. */
enum { ESI_CATALOG_PAGES = (ESI_TABLES_MAX + ESI_ATOM_LIMIT_MAX) / ESI_SPARSE_PAGE_WORDS };
extern esi_sparse_page esi_catalog[ESI_CATALOG_PAGES] __attribute__((visibility("hidden")));

ESI_INLINE uint64_t esi_catalog_index(es_table handle)
{
    const uint64_t number = handle.w >> 3;
    return es_is_atom(handle) ? ESI_TABLES_MAX + number % ESI_ATOM_LIMIT_MAX : number % ESI_TABLES_MAX;
}

/* Returns the table and writes its id; NULL: there is none. Any process, also outside the runtime. */
ESI_INLINE struct esi_term_table *esi_catalog_find(es_table handle, uint64_t *id)
{
    struct esi_term_table *table = (void *)(uintptr_t)esi_sparse_get(esi_catalog, esi_catalog_index(handle));
    *id = table ? atomic_load_explicit(&table->id, memory_order_acquire) : 0;
    return *id && atomic_load_explicit(&table->handle, memory_order_relaxed) == handle.w ? table : NULL;
}

/* ---- with esi_catalog_lock held ---- */

/* Gives an empty struct that is no table yet. ES_ELIMIT, ES_ENOMEM. */
ES_CHECKED es_err esi_catalog_take(struct esi_term_table **out);
void esi_catalog_give(struct esi_term_table *table);

/* Allocates what the process `owner` needs to own tables, and what the name needs (w 0: none). False: no memory. */
ES_CHECKED bool esi_catalog_reserve(uint64_t owner, es_atom name);

/* With all shards locked too: makes `table` a table that can be found; undoes that. */
void esi_catalog_publish(struct esi_term_table *table, es_atom name);
void esi_catalog_withdraw(struct esi_term_table *table);

/* With all shards locked too: from now on the table's memory counts for `owner`; 0: for no process. */
void esi_catalog_set_owner(struct esi_term_table *table, uint64_t owner);

/* Returns the next table of `owner` after `previous` (NULL: the first), or NULL. */
struct esi_term_table *esi_catalog_next_owned(uint64_t owner, const struct esi_term_table *previous);

/* ---- memory ---- */

/* Brings the owner's count up to date for a shard that the caller has locked. */
void esi_catalog_count(struct esi_term_table *table, struct esi_shard *shard);

/* Lets `owner` check its memory limit, if it seems to be above it. In the runtime, with a lock held that keeps `owner`
 * from ending: esi_catalog_lock or a shard's. */
void esi_catalog_check_limit(uint64_t owner);

#endif
