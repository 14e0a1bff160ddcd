/* upgrade/plan/steps.h - executes the steps of a plan. Call from: the release handler. After an error es_last_detail()
 * names the child and the cause. */
#ifndef UPGRADE_PLAN_STEPS_H
#define UPGRADE_PLAN_STEPS_H

#include "upgrade/plan/plan.h"

/* Before the commit: starts the new children as guests, if the plan stops and renames nothing, and while they are
 * permanent. They may not use old processes: names.h. Not every such use shows, so only a strict plan starts a child
 * that follows a running one. */
es_err esi_steps_start_early(struct esi_upgrade_plan *plan);

/* Instead of that: starts the new children that can run beside all old ones, except temporary ones. The candidate finds
 * renamed children under their new names. */
es_err esi_steps_start_for_canary(struct esi_upgrade_plan *plan);

/* Restarts the permanent ones among them that have exited. ES_EPROTO: one does so too often. */
es_err esi_steps_renew_guests(struct esi_upgrade_plan *plan);

/* There is no commit: stops those children. */
void esi_steps_undo_early(struct esi_upgrade_plan *plan);

/* Just before the commit: prepares the names for the steps that follow it. */
void esi_steps_announce(const struct esi_upgrade_plan *plan);

/* After the commit. The way back continues after a failure, and logs it; any other plan stops there.
 * A supervisor that takes too long continues by itself. */
es_err esi_steps_run(struct esi_upgrade_plan *plan);

/* After a failure: adds an entry for each child that has lost its state. */
void esi_steps_report_losses(struct esi_upgrade_plan *plan);

/* Has `supervisor` repeat its last failed restart. False: that child still does not run. */
bool esi_steps_retry(es_pid supervisor);

/* Has the behaviour `pid` take or give up `name`, an atom or ES_VIA(). A process that has exited is no error. */
es_err esi_steps_set_name(es_pid pid, es_term name, bool takes);

#endif
