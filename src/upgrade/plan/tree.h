/* upgrade/plan/tree.h - the running children of all supervisors in the survey, and which of them stop.
 * Call from: the release handler, while the survey is closed.
 *
 * I1  A node exists exactly for each reported child that has a pid.
 * I2  `stops` is never cleared. The descendants of such a node exit with it, and need no step. */
#ifndef UPGRADE_PLAN_TREE_H
#define UPGRADE_PLAN_TREE_H

#include "upgrade/plan/plan.h"

struct esi_plan_tree_node {
    struct esi_map_node by_pid;
    const char *path; /* such as root/workers/cache */
    const struct esi_reported_child *child;
    bool stops; /* for good, or for a restart */
};

struct esi_plan_tree {
    struct esi_upgrade_plan *plan; /* has the memory of the nodes */
    struct esi_map nodes;
    bool has_stops;
};

/* Builds the tree. The children that stop whatever their fields say are marked. */
void esi_plan_tree_init(struct esi_plan_tree *tree, struct esi_upgrade_plan *plan);

/* NULL: `pid` is no running child. */
struct esi_plan_tree_node *esi_plan_tree_find(const struct esi_plan_tree *tree, es_pid pid);

/* Is the report that of a supervisor which is no child, and which keeps running? */
bool esi_plan_tree_is_root(const struct esi_plan_tree *tree, const struct esi_spec_report *report);

/* Return the path of the report's owner, and that of one of its children, which need not run. */
const char *esi_plan_tree_path_of(const struct esi_plan_tree *tree, const struct esi_spec_report *report);
const char *esi_plan_tree_new_path(const struct esi_plan_tree *tree, const struct esi_spec_report *report,
                                   const struct esi_reported_child *child);

void esi_plan_tree_stop(struct esi_plan_tree *tree, struct esi_plan_tree_node *node);

/* Also stops the siblings that each supervisor would restart after a crash. They may have the pid of the child. */
void esi_plan_tree_apply_strategies(struct esi_plan_tree *tree);

/* Does `pid` exit because one of its ancestors stops? */
bool esi_plan_tree_is_below_stop(const struct esi_plan_tree *tree, es_pid pid);

/* Does `pid` stop, or exit with an ancestor? */
bool esi_plan_tree_loses_state(const struct esi_plan_tree *tree, es_pid pid);

#endif
