/* upgrade/plan/order.h - puts the stops and starts of a plan in order. Call from: the release handler. */
#ifndef UPGRADE_PLAN_ORDER_H
#define UPGRADE_PLAN_ORDER_H

#include "upgrade/plan/tree.h"

/* Adds the stops, in the reverse of the old start order, and then the starts, in the new order. All stops of the tree
 * are decided. */
void esi_order_add_steps(const struct esi_plan_tree *tree);

#endif
