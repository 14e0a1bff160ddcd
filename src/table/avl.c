/* avl.c - rebalances an AVL tree after an insertion or a removal. */
#include "table/avl.h"

#include <stddef.h>
#include "base/assert.h"

static int avl_height(const struct esi_avl_node *node)
{
    return node ? node->height : 0;
}

static bool avl_higher_side(const struct esi_avl_node *node)
{
    return avl_height(node->child[1]) > avl_height(node->child[0]);
}

static void avl_set_height(struct esi_avl_node *node)
{
    node->height = 1 + avl_height(node->child[avl_higher_side(node)]);
}

static void avl_set_child(struct esi_avl_node *parent, bool side, struct esi_avl_node *child)
{
    parent->child[side] = child;
    if (child)
        child->parent = parent;
}

/* The parent of `old` gets `node`, which may be NULL, as its child instead. */
static void avl_transplant(struct esi_avl_node **root, const struct esi_avl_node *old,
                           struct esi_avl_node *node)
{
    if (!old->parent) {
        *root = node;
    } else {
        const bool side = old->parent->child[1] == old;
        esi_assert(old->parent->child[side] == old);
        old->parent->child[side] = node;
    }
    if (node)
        node->parent = old->parent;
}

/* Lifts the child `side` above `node`, and returns it. */
static struct esi_avl_node *avl_rotate(struct esi_avl_node **root, struct esi_avl_node *node, bool side)
{
    struct esi_avl_node *child = node->child[side];
    avl_transplant(root, node, child);
    avl_set_child(node, side, child->child[!side]);
    avl_set_child(child, !side, node);
    avl_set_height(node);
    avl_set_height(child);
    return child;
}

static void avl_rebalance(struct esi_avl_node **root, struct esi_avl_node *node)
{
    for (; node; node = node->parent) {
        const int before = node->height;
        const bool side = avl_higher_side(node);
        struct esi_avl_node *child = node->child[side];
        if (child && child->height > avl_height(node->child[!side]) + 1) {
            const struct esi_avl_node *inner = child->child[!side];
            if (inner && inner->height > avl_height(child->child[side]))
                avl_rotate(root, child, !side);
            node = avl_rotate(root, node, side);
        } else {
            avl_set_height(node);
        }
        if (node->height == before)
            return;
    }
}

void esi_avl_insert(struct esi_avl_node **root, struct esi_avl_node *parent, bool side,
                    struct esi_avl_node *node)
{
    *node = (struct esi_avl_node){.parent = parent, .height = 1};
    struct esi_avl_node **link = parent ? &parent->child[side] : root;
    esi_assert(!*link);
    *link = node;
    avl_rebalance(root, parent);
}

void esi_avl_replace(struct esi_avl_node **root, const struct esi_avl_node *old, struct esi_avl_node *node)
{
    avl_transplant(root, old, node);
    avl_set_child(node, 0, old->child[0]);
    avl_set_child(node, 1, old->child[1]);
    node->height = old->height;
}

void esi_avl_remove(struct esi_avl_node **root, struct esi_avl_node *node)
{
    /* A node with two children leaves its position to its successor, which has at most one. */
    struct esi_avl_node *removed = node;
    if (node->child[0] && node->child[1]) {
        removed = node->child[1];
        while (removed->child[0])
            removed = removed->child[0];
    }
    struct esi_avl_node *only_child = removed->child[0] ? removed->child[0] : removed->child[1];
    avl_transplant(root, removed, only_child);
    avl_rebalance(root, removed->parent);
    if (removed != node)
        esi_avl_replace(root, node, removed);
}

struct esi_avl_node *esi_avl_drain(struct esi_avl_node **root)
{
    struct esi_avl_node *node = *root;
    if (!node)
        return NULL;
    while (node->child[0] || node->child[1])
        node = node->child[0] ? node->child[0] : node->child[1];
    avl_transplant(root, node, NULL);
    *root = node->parent; /* the next call goes on there */
    return node;
}
