/* cluster/observer/tree.h - the applications of this node, and the processes of one as a tree, for Erlang's
 * tools.
 *
 * The parent of a process is the one that has spawned it, so supervisors stand above their children. The
 * application `engset` has all processes. Call from: a process. */
#ifndef CLUSTER_OBSERVER_TREE_H
#define CLUSTER_OBSERVER_TREE_H

#include <engset/process.h>

struct esi_tree_node {
    const es_info *info;
    struct esi_tree_node *parent, *first_child, *next_sibling; /* NULL: there is none */
};

/* The root is a process whose parent has ended or is in another application: the application's master, else
 * the first. All other such processes stand below the root. */
struct esi_tree {
    struct esi_tree_node *nodes, *root; /* root is NULL if count is 0 */
    size_t count;
    es_info *infos;
};

/* Makes the tree of the processes that `application` has now. Undone by esi_tree_fini(). */
void esi_tree_init(struct esi_tree *tree, es_atom application);
void esi_tree_fini(struct esi_tree *tree);

enum { ESI_APPLICATIONS_MAX = 256 };

struct esi_running_application {
    es_atom name;
    es_pid master;
};

/* Writes `engset` and the applications that have a process, and returns their number. */
size_t esi_running_applications(struct esi_running_application out[ESI_APPLICATIONS_MAX]);

#endif
