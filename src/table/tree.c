/* tree.c - keeps the entries of an ordered set or a bag in AVL trees. */
#include "table/tree.h"

#include "base/assert.h"

enum { DRAINED_AT_ONCE = 128 };

/* Where a search has ended: at `entry`, or else at the missing child `side` of `parent`. */
struct path {
    struct esi_entry *entry;
    struct esi_avl_node *parent;
    bool side;
    struct esi_avl_node *neighbour[2]; /* of that child: the next greater, the next lesser */
};

static struct esi_entry *node_entry(struct esi_avl_node *by_key)
{
    return by_key ? (struct esi_entry *)(by_key + 1) : NULL;
}

static struct esi_avl_node *entry_node(struct esi_entry *entry)
{
    return (struct esi_avl_node *)entry - 1;
}

static struct esi_bag_prefix *entry_prefix(struct esi_entry *entry)
{
    return (struct esi_bag_prefix *)entry - 1;
}

static bool entry_is_of_bag(const struct esi_entry *entry)
{
    return entry->prefix_bytes == sizeof(struct esi_bag_prefix);
}

static inline struct esi_avl_node *path_descend(struct path *path, struct esi_avl_node *node, bool side)
{
    path->parent = path->neighbour[side] = node;
    path->side = side;
    return node->child[side];
}

/* Descends from the root while `key` and the node's key are small integers that differ, and returns the node at which
 * that ends. This loop has no call, so its variables stay in registers. */
ESI_INLINE struct esi_avl_node *path_descend_integers(struct path *path, struct esi_avl_node *node,
                                                      es_term key)
{
    if (esi_tag(key.w) != ESI_TAG_INT)
        return node;
    while (node) {
        const uint64_t other = node_entry(node)->key.w;
        if (esi_tag(other) != ESI_TAG_INT || other == key.w)
            break;
        node = path_descend(path, node, (int64_t)key.w > (int64_t)other);
    }
    return node;
}

/* In an ordered set. */
ESI_INLINE struct path path_to_key(const struct esi_tree *tree, struct esi_search *search)
{
    struct path path = {0};
    for (struct esi_avl_node *node = path_descend_integers(&path, tree->by_key, search->key); node;) {
        const int order = esi_search_compare(search, search->key, node_entry(node)->key, false);
        if (order == 0)
            return (struct path){.entry = node_entry(node)};
        node = path_descend(&path, node, order > 0);
    }
    return path;
}

/* In a bag. */
static struct path path_to_value(const struct esi_tree *tree, struct esi_search *search, es_term value)
{
    struct path path = {0};
    for (struct esi_avl_node *node = tree->by_value; node;) {
        struct esi_entry *entry = (struct esi_entry *)((struct esi_bag_prefix *)node + 1);
        int order = esi_search_compare(search, search->key, entry->key, true);
        if (order == 0)
            order = esi_search_compare(search, value, entry->value, true);
        if (order == 0)
            return (struct path){.entry = entry};
        node = path_descend(&path, node, order > 0);
    }
    return path;
}

ESI_INLINE struct path path_to_position(const struct esi_tree *tree, struct esi_search *search,
                                        uint64_t sequence)
{
    struct path path = {0};
    for (struct esi_avl_node *node = path_descend_integers(&path, tree->by_key, search->key); node;) {
        const struct esi_entry *entry = node_entry(node);
        const int order = esi_search_compare(search, search->key, entry->key, entry_is_of_bag(entry));
        node = path_descend(&path, node, order ? order > 0 : sequence >= esi_tree_sequence(entry));
    }
    return path;
}

struct esi_entry *esi_tree_seek(const struct esi_tree *tree, struct esi_search *search, uint64_t sequence,
                                bool is_forward)
{
    if (!es_is_none(search->key))
        return node_entry(path_to_position(tree, search, sequence).neighbour[!is_forward]);
    struct esi_avl_node *node = tree->by_key;
    while (node && node->child[!is_forward])
        node = node->child[!is_forward];
    return node_entry(node);
}

struct esi_entry *esi_tree_seek_front(const struct esi_tree *tree, struct esi_filter *filter, bool is_forward)
{
    struct path path = {0};
    for (struct esi_avl_node *node = tree->by_key; node;) {
        const struct esi_entry *entry = node_entry(node);
        const int order = esi_filter_compare_front(filter, entry->key, entry_is_of_bag(entry));
        node = path_descend(&path, node, order ? order < 0 : !is_forward);
    }
    return node_entry(path.neighbour[!is_forward]);
}

struct esi_entry *esi_tree_find(const struct esi_tree *tree, struct esi_search *search, es_term value)
{
    if (!tree->by_value)
        return path_to_key(tree, search).entry;
    if (!es_is_none(value))
        return path_to_value(tree, search, value).entry;
    struct esi_entry *entry = esi_tree_seek(tree, search, ESI_BEFORE_KEY, true);
    return entry && esi_search_compare(search, search->key, entry->key, true) == 0 ? entry : NULL;
}

static struct esi_entry *bag_put(struct esi_tree *tree, struct esi_search *search, struct esi_entry *entry)
{
    esi_assert(!tree->by_key == !tree->by_value);
    const struct path by_value = path_to_value(tree, search, entry->value);
    const struct path by_key = path_to_position(tree, search, ESI_AFTER_KEY);
    if (by_value.entry || search->has_failed)
        return entry;
    entry_prefix(entry)->sequence = ++tree->sequence;
    esi_avl_insert(&tree->by_value, by_value.parent, by_value.side, &entry_prefix(entry)->by_value);
    esi_avl_insert(&tree->by_key, by_key.parent, by_key.side, entry_node(entry));
    return NULL;
}

struct esi_entry *esi_tree_put(struct esi_tree *tree, struct esi_search *search, struct esi_entry *entry)
{
    if (entry_is_of_bag(entry))
        return bag_put(tree, search, entry);
    const struct path path = path_to_key(tree, search);
    if (search->has_failed)
        return entry;
    if (path.entry) {
        esi_avl_replace(&tree->by_key, entry_node(path.entry), entry_node(entry));
        tree->sequence++;
    } else {
        esi_avl_insert(&tree->by_key, path.parent, path.side, entry_node(entry));
    }
    return path.entry;
}

void esi_tree_remove(struct esi_tree *tree, struct esi_entry *entry)
{
    esi_avl_remove(&tree->by_key, entry_node(entry));
    if (entry_is_of_bag(entry))
        esi_avl_remove(&tree->by_value, &entry_prefix(entry)->by_value);
    else
        tree->sequence++;
}

struct esi_entry *esi_tree_next(struct esi_entry *entry, bool is_forward)
{
    struct esi_avl_node *node = entry_node(entry);
    if (node->child[is_forward]) {
        for (node = node->child[is_forward]; node->child[!is_forward]; node = node->child[!is_forward])
            __builtin_prefetch(node->child[is_forward]);
        return node_entry(node);
    }
    while (node->parent && node->parent->child[is_forward] == node)
        node = node->parent;
    return node_entry(node->parent);
}

bool esi_tree_drain(struct esi_tree *tree)
{
    if (!tree->by_key)
        return false;
    for (int i = 0; i < DRAINED_AT_ONCE && tree->by_key; i++)
        esi_entry_free(node_entry(esi_avl_drain(&tree->by_key)));
    return true;
}
