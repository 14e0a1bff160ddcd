/* cluster/term_map.h - a map whose keys are terms, such as the names and the groups of a cluster.
 *
 * es_equal() compares the keys. The entries are members of the mapped objects. The caller is a process, and
 * owns everything in the map. */
#ifndef CLUSTER_TERM_MAP_H
#define CLUSTER_TERM_MAP_H

#include <engset/term.h>
#include "base/map.h"

struct esi_entry {
    struct esi_map_node node;
    es_term key;
};

/* Returns the entry with that key; NULL: there is none. */
struct esi_entry *esi_term_map_find(const struct esi_map *map, es_term key);

/* Adds `entry` with a copy of `key`, which is not in the map. */
void esi_term_map_add(struct esi_map *map, struct esi_entry *entry, es_term key);

/* Removes `entry`, and frees its key. */
void esi_term_map_remove(struct esi_map *map, struct esi_entry *entry);

/* Returns the first entry, and the one after `entry`; NULL: there is none. */
struct esi_entry *esi_term_map_first(const struct esi_map *map);
struct esi_entry *esi_term_map_next(const struct esi_map *map, const struct esi_entry *entry);

#endif
