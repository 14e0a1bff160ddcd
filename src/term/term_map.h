/* term/term_map.h - a map whose keys are terms: a struct esi_map under {the key's digest, a rank}.
 *
 * es_equal() compares the keys. An entry is a member of the mapped object, which also owns the key. The map
 * takes no lock, and keeps no memory. Entries may have equal keys; a search finds the one with the lowest rank.
 *
 * The digest of an atom depends on the atoms that were made before it, also by earlier simulated worlds. So the
 * order of the entries must not become visible. */
#ifndef TERM_TERM_MAP_H
#define TERM_TERM_MAP_H

#include <engset/term.h>
#include "base/map.h"

struct esi_term_entry {
    struct esi_map_node node;
    es_term key; /* lent */
};

/* ---- for callers that must not exit, such as the holder of a lock ---- */

/* Writes the digest of `key`. Errors and faults are those of esi_scan_digest(). */
ES_CHECKED es_err esi_term_map_digest(es_term key, uint64_t *out);

/* Writes the entry of `key`, or NULL. ES_ENOMEM: a deep key could not be compared. */
ES_CHECKED es_err esi_term_map_search(const struct esi_map *map, es_term key, uint64_t digest,
                                      struct esi_term_entry **out);

/* Inserts `entry`. The rank is not 0, and no other entry with that digest has it. */
void esi_term_map_insert(struct esi_map *map, struct esi_term_entry *entry, es_term key, uint64_t digest,
                         uint64_t rank);

/* Returns a rank that is lower than those of all entries with that digest. */
uint64_t esi_term_map_front_rank(const struct esi_map *map, uint64_t digest);

static inline void esi_term_map_remove(struct esi_map *map, struct esi_term_entry *entry)
{
    esi_map_remove(map, &entry->node);
}

/* ---- for a process, which exits with system_limit if there is no memory to examine a deep key ---- */

/* Returns the entry of `key`, or NULL. */
struct esi_term_entry *esi_term_map_find(const struct esi_map *map, es_term key);

/* Inserts `entry`, in front of those with an equal key. `key` is not a pattern. */
void esi_term_map_add(struct esi_map *map, struct esi_term_entry *entry, es_term key);

#endif
