/* table/tree.h - the entries of an ordered set or a bag.
 *
 * A bag has two trees, so that a key with many values slows no insertion: one in the order of key and sequence
 * number, one in that of key and value. The caller holds the shard's lock. */
#ifndef TABLE_TREE_H
#define TABLE_TREE_H

#include "table/avl.h"
#include "table/filter.h"

/* All zero: empty. */
struct esi_tree {
    struct esi_avl_node *by_key, *by_value;
    /* In a bag, that of the newest entry. In an ordered set, it grows whenever entries leave or are replaced. */
    uint64_t sequence;
};

/* An entry of an ordered set, remembered beyond the release of the lock. */
struct esi_finger {
    struct esi_entry *entry; /* or NULL */
    uint64_t removals;       /* the tree's `sequence` at that time */
};

/* False: the entry may have been freed. */
static inline bool esi_finger_is_valid(struct esi_finger finger, const struct esi_tree *tree)
{
    return finger.entry && finger.removals == tree->sequence;
}

/* What stands in front of an entry of a bag. An entry of an ordered set has only `by_key`. */
struct esi_bag_prefix {
    struct esi_avl_node by_value;
    uint64_t sequence;
    struct esi_avl_node by_key;
};

/* Sequence numbers that no entry has: the positions before and after all entries of a key. */
#define ESI_BEFORE_KEY UINT64_C(0)
#define ESI_AFTER_KEY  UINT64_MAX

/* The position from which esi_tree_seek() finds the entry after `entry`. */
static inline uint64_t esi_tree_sequence(const struct esi_entry *entry)
{
    return entry->prefix_bytes == sizeof(struct esi_bag_prefix)
               ? ((const struct esi_bag_prefix *)entry - 1)->sequence
               : ESI_AFTER_KEY;
}

/* Returns the nearest entry after, or before, the position {key, sequence}; NULL: there is none. Without a key
 * it is the first, or the last. */
struct esi_entry *esi_tree_seek(const struct esi_tree *tree, struct esi_search *search, uint64_t sequence,
                                bool is_forward);

/* Returns the first entry that is not before the front of `filter`, or the last that is not after it; or NULL. */
struct esi_entry *esi_tree_seek_front(const struct esi_tree *tree, struct esi_filter *filter,
                                      bool is_forward);

/* Returns the entry of the key, or NULL. In a bag it is the one with `value`, or the oldest for es_none(). */
struct esi_entry *esi_tree_find(const struct esi_tree *tree, struct esi_search *search, es_term value);

/* Inserts `entry`, which has the key. Returns the entry that is left over: NULL, the one that it replaces, or
 * `entry` itself if a bag has it already or the search has failed. */
struct esi_entry *esi_tree_put(struct esi_tree *tree, struct esi_search *search, struct esi_entry *entry);

/* The caller owns `entry` afterwards. */
void esi_tree_remove(struct esi_tree *tree, struct esi_entry *entry);

/* Returns the entry after, or before, `entry`; or NULL. */
struct esi_entry *esi_tree_next(struct esi_entry *entry, bool is_forward);

/* Frees some entries. False: none was left. Until then no other function may be called. */
bool esi_tree_drain(struct esi_tree *tree);

#endif
