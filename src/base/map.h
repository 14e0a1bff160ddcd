/* base/map.h - an ordered map whose nodes are members of the mapped objects.
 *
 * A key is a pair of numbers, ordered by `a`, then by `b`. The shape of the tree and every visible order
 * depend only on the keys and on earlier operations, never on addresses, so a simulated run repeats. It is an
 * AVL tree: its depth is at most 1.45 log2(count), whatever keys a hostile peer chooses. It allocates no
 * memory and takes no lock. */
#ifndef BASE_MAP_H
#define BASE_MAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct esi_key {
    uint64_t a, b;
};

struct esi_map_node {
    struct esi_map_node *left, *right;
    struct esi_key key; /* not to be changed while the node is in a map */
    int height;         /* height of the tree whose root is this node; a leaf has 1 */
};

struct esi_map {
    struct esi_map_node *root; /* NULL: the map is empty */
};

/* Makes an empty map. All-zero memory is an empty map too. Nothing to undo. */
void esi_map_init(struct esi_map *map);

/* Returns a number less than 0, 0 or greater than 0 if `x` is before, equal to or after `y`. */
int esi_key_compare(struct esi_key x, struct esi_key y);

/* Inserts `node` with `key`. The node belongs to the map until it is removed. Returns false, and changes
 * nothing, if the map has a node with that key. */
bool esi_map_insert(struct esi_map *map, struct esi_map_node *node, struct esi_key key);

/* Returns the node with that key, lent; NULL if there is none. */
struct esi_map_node *esi_map_find(const struct esi_map *map, struct esi_key key);

/* Removes `node`, which must be in this map. The caller owns it again. */
void esi_map_remove(struct esi_map *map, struct esi_map_node *node);

/* Removes and returns the node with that key, which the caller then owns; NULL if there is none. */
struct esi_map_node *esi_map_take(struct esi_map *map, struct esi_key key);

/* Returns the node with the smallest key; NULL if the map is empty. */
struct esi_map_node *esi_map_first(const struct esi_map *map);

/* Returns the node with the smallest key greater than `key`, which need not be in the map; NULL if there is
 * none. An iteration that continues from the last key that it saw allows removals and insertions between its
 * steps. */
struct esi_map_node *esi_map_next_after(const struct esi_map *map, struct esi_key key);

/* Writes the first `count_max` nodes with keys greater than `key` to `nodes`, in order, and returns how many
 * there are. It descends from the root only once. */
int esi_map_list_after(const struct esi_map *map, struct esi_key key, struct esi_map_node **nodes,
                       int count_max);

#endif
