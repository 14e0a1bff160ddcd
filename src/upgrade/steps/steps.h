/* upgrade/steps/steps.h - takes the steps of a plan after the commit.
 * Call from: the release handler. After an error es_last_detail() names the child and the cause. */
#ifndef UPGRADE_STEPS_STEPS_H
#define UPGRADE_STEPS_STEPS_H

#include "upgrade/plan/plan.h"

/* Takes all steps. The way back continues after a failure, and logs it; any other plan stops there. A supervisor that
 * takes too long continues by itself. */
es_err esi_steps_run(struct esi_upgrade_plan *plan);

/* After a failure: adds an entry for each child that has lost its state. */
void esi_steps_report_losses(struct esi_upgrade_plan *plan);

#endif
