/* upgrade/command/check_losses.h - the one rule of safety: an upgrade loses only what its command names.
 * Call from: the release handler. */
#ifndef UPGRADE_COMMAND_CHECK_LOSSES_H
#define UPGRADE_COMMAND_CHECK_LOSSES_H

#include "upgrade/plan/plan.h"

/* Rejects the plan with ES_EINVAL if it has a loss that the command does not accept, if a process would need a restart,
 * or if something cannot be compared. It then prints the plan, and the options that would accept it. */
es_err esi_check_losses(struct esi_upgrade_plan *plan, const es_release_command *command);

/* Adds a warning to the plan if the command accepts a loss that it does not have. */
void esi_check_unused_losses(struct esi_upgrade_plan *plan);

#endif
