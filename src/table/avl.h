/* table/avl.h - keeps a binary tree balanced. Unlike base/map.h it knows no keys: the caller searches, so that a
 * comparison that fails has changed nothing. */
#ifndef TABLE_AVL_H
#define TABLE_AVL_H

#include <stdbool.h>

struct esi_avl_node {
    struct esi_avl_node *parent;
    int height;                    /* a leaf has 1 */
    struct esi_avl_node *child[2]; /* the lesser, the greater */
};

/* Makes `node` the child `side` of `parent`, which has none there. `parent` is NULL in an empty tree. */
void esi_avl_insert(struct esi_avl_node **root, struct esi_avl_node *parent, bool side,
                    struct esi_avl_node *node);
void esi_avl_remove(struct esi_avl_node **root, struct esi_avl_node *node);

/* Puts `node` into the position of `old`. */
void esi_avl_replace(struct esi_avl_node **root, const struct esi_avl_node *old, struct esi_avl_node *node);

/* Takes a tree apart: removes and returns a leaf; NULL: none is left. Until then no other function may be called. */
struct esi_avl_node *esi_avl_drain(struct esi_avl_node **root);

#endif
