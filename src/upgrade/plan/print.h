/* upgrade/plan/print.h - sends a plan to the client, in the form that it has asked for. Call from: the release handler. */
#ifndef UPGRADE_PLAN_PRINT_H
#define UPGRADE_PLAN_PRINT_H

#include "upgrade/plan/plan.h"

/* Sends the entries that are new since the last call. Changes are logged, unless the run is dry. */
void esi_plan_print(struct esi_upgrade_plan *plan);

/* Does so, and then sums up all entries in one line, the losses first. */
void esi_plan_print_summary(struct esi_upgrade_plan *plan);

#endif
