/* upgrade/plan/compare.h - decides the steps of a plan. Call from: the release handler. */
#ifndef UPGRADE_PLAN_COMPARE_H
#define UPGRADE_PLAN_COMPARE_H

#include "upgrade/plan/plan.h"

/* Replaces the steps by those that the closed survey asks for, and adds their entries. If `to` is current, the
 * differences are also recorded in started.h, until a step or a restart removes them. */
void esi_plan_compare(struct esi_upgrade_plan *plan);

#endif
