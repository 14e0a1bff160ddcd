/* base/map.c - an AVL tree without parent links: a change stores the path from the root, and rebalances along
 * it from the bottom. */
#include "base/map.h"
#include "base/assert.h"

/* An AVL tree of this depth has more nodes than an address space holds. */
enum { MOST_DEPTH = 96 };

/* The path from the root to a place in the tree: the links that were followed. */
struct way {
    struct esi_map_node **links[MOST_DEPTH];
    int depth;
};

void esi_map_init(struct esi_map *map)
{
    map->root = NULL;
}

static inline int map_compare(struct esi_key x, struct esi_key y)
{
    if (x.a != y.a)
        return x.a < y.a ? -1 : 1;
    if (x.b != y.b)
        return x.b < y.b ? -1 : 1;
    return 0;
}

int esi_key_compare(struct esi_key x, struct esi_key y)
{
    return map_compare(x, y);
}

static int height(const struct esi_map_node *node)
{
    return node ? node->height : 0;
}

static void map_measure(struct esi_map_node *node)
{
    int left = height(node->left), right = height(node->right);
    node->height = (left > right ? left : right) + 1;
}

static struct esi_map_node *rotate_right(struct esi_map_node *node)
{
    struct esi_map_node *top = node->left;
    node->left = top->right;
    top->right = node;
    map_measure(node);
    map_measure(top);
    return top;
}

static struct esi_map_node *rotate_left(struct esi_map_node *node)
{
    struct esi_map_node *top = node->right;
    node->right = top->left;
    top->left = node;
    map_measure(node);
    map_measure(top);
    return top;
}

/* Rebalances the tree of `node`, whose two sides differ in height by 2. Returns the new root; the sides then
 * differ by at most 1. */
static struct esi_map_node *balance(struct esi_map_node *node)
{
    int lean = height(node->left) - height(node->right);
    if (lean > 0) {
        if (height(node->left->left) < height(node->left->right))
            node->left = rotate_left(node->left);
        return rotate_right(node);
    }
    if (height(node->right->right) < height(node->right->left))
        node->right = rotate_right(node->right);
    return rotate_left(node);
}

/* Adds a link to the path. */
static void map_step(struct way *way, struct esi_map_node **link)
{
    esi_assert(way->depth < MOST_DEPTH);
    way->links[way->depth++] = link;
}

/* Finds the place where `key` is or would be; it is the last link of the path. */
static inline __attribute__((always_inline)) void walk(struct esi_map *map, struct esi_key key,
                                                       struct way *way)
{
    way->depth = 0;
    map_step(way, &map->root);
    for (struct esi_map_node *node = map->root; node;) {
        int order = map_compare(key, node->key);
        if (order == 0)
            return;
        struct esi_map_node **link = order < 0 ? &node->left : &node->right;
        map_step(way, link);
        node = *link;
    }
}

/* Rebalances the tree after a node was inserted or removed at the end of the path. It starts with the lowest
 * subtree above, and ends at the first one whose height has not changed: the nodes above it need no change.
 */
static inline __attribute__((always_inline)) void mend(struct way *way)
{
    for (way->depth--; way->depth > 0;) {
        struct esi_map_node **link = way->links[--way->depth], *node = *link;
        int before = node->height;
        int left = height(node->left), right = height(node->right);
        if (left - right > 1 || right - left > 1)
            *link = node = balance(node);
        else
            node->height = (left > right ? left : right) + 1;
        if (node->height == before)
            return;
    }
}

static __attribute__((noinline)) bool map_insert_any(struct esi_map *map, struct esi_map_node *node,
                                                     struct esi_key key)
{
    struct way way;
    walk(map, key, &way);
    struct esi_map_node **place = way.links[way.depth - 1];
    if (*place)
        return false;
    *node = (struct esi_map_node){.key = key, .height = 1};
    *place = node;
    mend(&way);
    return true;
}

/* Most maps hold the one or two links and monitors of a process. They need no path and no rebalancing. */
bool esi_map_insert(struct esi_map *map, struct esi_map_node *node, struct esi_key key)
{
    struct esi_map_node *root = map->root, **place = &map->root;
    if (root) {
        const int order = map_compare(key, root->key);
        place = order < 0 ? &root->left : &root->right;
        if (order == 0 || *place)
            return map_insert_any(map, node, key);
        root->height = 2; /* its other side is at most a leaf */
    }
    *node = (struct esi_map_node){.key = key, .height = 1};
    *place = node;
    return true;
}

struct esi_map_node *esi_map_find(const struct esi_map *map, struct esi_key key)
{
    struct esi_map_node *node = map->root;
    while (node) {
        int order = map_compare(key, node->key);
        if (order == 0)
            break;
        node = order < 0 ? node->left : node->right;
    }
    return node;
}

/* Removes the node at the end of the path. */
static inline __attribute__((always_inline)) void map_take_out(struct way *way)
{
    struct esi_map_node **place = way->links[way->depth - 1], *node = *place;
    if (!node->left || !node->right) {
        *place = node->left ? node->left : node->right;
    } else {
        /* The next greater node replaces this one. The path continues to the old place of that node. Its
         * second link is a member of `node`, and must become the same link of the successor. */
        int second = way->depth;
        map_step(way, &node->right);
        while ((*way->links[way->depth - 1])->left)
            map_step(way, &(*way->links[way->depth - 1])->left);
        struct esi_map_node *successor = *way->links[way->depth - 1];
        *way->links[way->depth - 1] = successor->right;
        successor->left = node->left;
        successor->right = node->right;
        successor->height = node->height;
        *place = successor;
        way->links[second] = &successor->right;
    }
    *node = (struct esi_map_node){.key = node->key};
    mend(way);
}

static __attribute__((noinline)) struct esi_map_node *map_take_any(struct esi_map *map, struct esi_key key)
{
    struct way way;
    walk(map, key, &way);
    struct esi_map_node *node = *way.links[way.depth - 1];
    if (node)
        map_take_out(&way);
    return node;
}

/* Removes `node` from a map of at most three nodes. False: the map is larger, or `node` has two children. */
static inline bool map_remove_from_few(struct esi_map *map, struct esi_map_node *node)
{
    struct esi_map_node *root = map->root;
    if (root->height > 2 || (node->left && node->right))
        return false;
    if (node == root) {
        map->root = root->left ? root->left : root->right;
    } else {
        struct esi_map_node **place = node == root->left ? &root->left : &root->right;
        esi_assert(*place == node);
        *place = NULL;
        root->height = root->left || root->right ? 2 : 1;
    }
    node->left = node->right = NULL;
    node->height = 0;
    return true;
}

void esi_map_remove(struct esi_map *map, struct esi_map_node *node)
{
    if (map->root && map_remove_from_few(map, node))
        return;
    const struct esi_map_node *removed = map_take_any(map, node->key);
    esi_assert(removed == node);
}

struct esi_map_node *esi_map_take(struct esi_map *map, struct esi_key key)
{
    struct esi_map_node *root = map->root;
    if (root && map_compare(key, root->key) == 0 && map_remove_from_few(map, root))
        return root;
    return map_take_any(map, key);
}

struct esi_map_node *esi_map_first(const struct esi_map *map)
{
    struct esi_map_node *node = map->root;
    while (node && node->left)
        node = node->left;
    return node;
}

struct esi_map_node *esi_map_next_after(const struct esi_map *map, struct esi_key key)
{
    struct esi_map_node *best = NULL;
    for (struct esi_map_node *node = map->root; node;) {
        if (map_compare(node->key, key) > 0) {
            best = node;
            node = node->left;
        } else {
            node = node->right;
        }
    }
    return best;
}

int esi_map_list_after(const struct esi_map *map, struct esi_key key, struct esi_map_node **nodes,
                       int count_max)
{
    struct esi_map_node *pending[MOST_DEPTH]; /* each comes before its right side; the last one is next */
    int depth = 0, count = 0;
    for (struct esi_map_node *node = map->root; count < count_max;) {
        if (!node && depth == 0)
            break;
        if (!node) {
            nodes[count] = pending[--depth];
            node = nodes[count++]->right;
        } else if (map_compare(node->key, key) > 0) {
            esi_assert(depth < MOST_DEPTH);
            __builtin_prefetch(node->right);
            pending[depth++] = node;
            node = node->left;
        } else {
            node = node->right;
        }
    }
    return count;
}
