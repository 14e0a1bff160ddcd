/* upgrade/plan/replaced.h - finds the children whose states a plan drops, although the author may have meant to keep them.
 * Call from: the release handler. */
#ifndef UPGRADE_PLAN_REPLACED_H
#define UPGRADE_PLAN_REPLACED_H

#include "upgrade/plan/tree.h"

/* Adds them to the losses of the tree's plan, which has its steps. */
void esi_plan_find_replaced(const struct esi_plan_tree *tree);

#endif
