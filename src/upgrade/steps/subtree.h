/* upgrade/steps/subtree.h - finds the children that start with one child, by their specifications alone.
 * Call from: the release handler. */
#ifndef UPGRADE_STEPS_SUBTREE_H
#define UPGRADE_STEPS_SUBTREE_H

#include "upgrade/plan/plan.h"

typedef bool esi_subtree_visitor(const struct esi_upgrade_plan *plan, const es_child_spec *spec);

/* Visits `spec` and the children that start with it. `depth` is 0. False: `visit` has returned false, or they are
 * unknown, as when a supervisor has an init. */
bool esi_subtree_visit(const struct esi_upgrade_plan *plan, const es_child_spec *spec,
                       esi_subtree_visitor *visit, int depth);

#endif
