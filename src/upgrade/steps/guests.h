/* upgrade/steps/guests.h - starts new children before the commit, as *guests* of the old supervisors.
 * Call from: the release handler. After an error es_last_detail() names the child and the cause. */
#ifndef UPGRADE_STEPS_GUESTS_H
#define UPGRADE_STEPS_GUESTS_H

#include "upgrade/plan/plan.h"

/* Does the plan only start children and change limits? A removed child may still hold a name, a port or a file that a new
 * one needs. */
bool esi_plan_only_adds(const struct esi_upgrade_plan *plan);

/* May this child start before the switch, as far as its own specification says? */
bool esi_spec_allows_early_start(const struct esi_upgrade_plan *plan, const es_child_spec *spec);

/* Starts the child of a step once. ES_EINVAL: it cannot start, or runs already. ES_ETIMEOUT, ES_ENOMEM. */
es_err esi_guest_start(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step);

/* Likewise with retries, and adds the child to the guests of the plan. */
es_err esi_guest_add(struct esi_upgrade_plan *plan, const struct esi_plan_step *step);

/* Starts the new children, if the plan only adds, and while they are permanent. They may not use old processes:
 * names.h. Not every such use shows, so only a strict plan starts a child that follows a running one. */
es_err esi_steps_start_early(struct esi_upgrade_plan *plan);

/* There is no commit: stops the guests. */
void esi_steps_undo_early(struct esi_upgrade_plan *plan);

#endif
