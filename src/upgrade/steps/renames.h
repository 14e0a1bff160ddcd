/* upgrade/steps/renames.h - moves the registered names of children, and tells names.h which names the steps will create.
 * Call from: the release handler. After an error es_last_detail() names the child and the cause. */
#ifndef UPGRADE_STEPS_RENAMES_H
#define UPGRADE_STEPS_RENAMES_H

#include "upgrade/plan/plan.h"

/* Does the step change a child's .name or .via? */
bool esi_step_renames(const struct esi_plan_step *step);

/* Has the child of such a step give up its old name (ESI_BEFORE), or take the new one (ESI_AFTER). */
es_err esi_step_rename(const struct esi_plan_step *step, int side);

/* Has the behaviour `pid` take or give up `name`, an atom or ES_VIA(). A process that has exited is no error. */
es_err esi_steps_set_name(es_pid pid, es_term name, bool takes);

/* Lets each version find the renamed children under its own names. */
void esi_steps_add_aliases(const struct esi_upgrade_plan *plan);

/* Lets callers wait for the names of the children that will start. */
void esi_steps_await_names(const struct esi_upgrade_plan *plan);

/* Just before the commit: prepares the names for the steps that follow it. */
void esi_steps_announce(const struct esi_upgrade_plan *plan);

#endif
