/* check_losses.c - rejects an upgrade for its losses, and prints the options that accept them. */
#include "upgrade/command/check_losses.h"

#include <engset/process.h>
#include "upgrade/plan/print.h"
#include "upgrade/release/client_output.h"

/* Each remedy ends with its option, so that it can be copied. */
static void remedy_print(const struct esi_upgrade_plan *plan, const char *effect, const char *option,
                         const char *argument)
{
    esi_release_warn(plan->to->application->name, "remedy", "to %s, add: %s%s%s", effect, option,
                     *argument ? " " : "", argument);
}

static void pending_print_remedies(const struct esi_upgrade_plan *plan, const es_release_command *command)
{
    char names[ESI_LOSS_NAMES_BYTES];
    if (plan->needs_new_node || command->restart_children)
        remedy_print(plan, "start a new OS process, which drops all states", "--restart", "");
    else
        remedy_print(plan, "restart the children marked with !, which drops their states",
                     "--restart-children", "");
    esi_losses_print_unaccepted(plan->losses, ESI_LOSS_PENDING, ",", names);
    remedy_print(plan, "keep their old values until a later restart instead", "--accept-loss", names);
}

static void data_print_remedies(const struct esi_upgrade_plan *plan)
{
    char names[ESI_LOSS_NAMES_BYTES];
    if (esi_losses_print_unaccepted(plan->losses, ESI_LOSS_STATIC, ",", names) > 0)
        esi_release_warn(plan->to->application->name, "remedy",
                         "keep lasting data in es_persistent_typed(), and list caches in .disposable_statics "
                         "of ES_APPLICATION()");
    esi_losses_print_unaccepted(plan->losses, ESI_LOSS_OF_DATA, ",", names);
    remedy_print(plan, "drop that data", "--accept-loss", names);
}

/* It prints the remedies for all causes, so that the next attempt succeeds. */
es_err esi_check_losses(struct esi_upgrade_plan *plan, const es_release_command *command)
{
    char names[ESI_LOSS_NAMES_BYTES];
    const bool is_unchecked = *plan->losses->unchecked && !command->unchecked;
    const bool needs_restart = esi_losses_print_unaccepted(plan->losses, ESI_LOSS_PENDING, ", ", names) > 0;
    const bool drops_data = esi_losses_print_unaccepted(plan->losses, ESI_LOSS_OF_DATA, ", ", names) > 0;
    if (!is_unchecked && !needs_restart && !drops_data)
        return ES_OK;
    esi_plan_print_summary(plan);
    if (is_unchecked)
        remedy_print(plan, "vouch that no type has changed, and that no static variable matters",
                     "--unchecked", "");
    if (needs_restart)
        pending_print_remedies(plan, command);
    if (drops_data) {
        data_print_remedies(plan);
        return es_fail(ES_EINVAL, "the upgrade would drop %s", names);
    }
    if (needs_restart)
        return es_fail(ES_EINVAL, "the changes marked with ! need a restart");
    return es_fail(ES_EINVAL, "%s", plan->losses->unchecked);
}

void esi_check_unused_losses(struct esi_upgrade_plan *plan)
{
    char names[ESI_LOSS_NAMES_BYTES];
    if (esi_losses_print_unused(plan->losses, names))
        esi_plan_add(plan, ESI_PLAN_WARNING, plan->to->application->name, "accept_loss", 0,
                     "--accept-loss has no effect for %s: the plan has no such loss", names);
}
