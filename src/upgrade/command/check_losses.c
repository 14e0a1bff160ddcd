/* check_losses.c - rejects an upgrade for its losses, and prints the options that accept them. */
#include "upgrade/command/check_losses.h"

#include <engset/process.h>
#include "upgrade/plan/print.h"
#include "upgrade/release/client_output.h"

/* A remedy with an option ends with that, so that it can be copied. */
#define REMEDY(plan, ...) esi_release_warn((plan)->to->application->name, "remedy", __VA_ARGS__)

static bool plan_has_unaccepted(const struct esi_upgrade_plan *plan, unsigned kinds)
{
    char names[ESI_LOSS_NAMES_BYTES];
    return esi_losses_print_unaccepted(plan->losses, kinds, names).count > 0;
}

static void remedy_print_accept(const struct esi_upgrade_plan *plan, unsigned kinds, const char *effect)
{
    char names[ESI_LOSS_NAMES_BYTES];
    const struct esi_losses_printed printed = esi_losses_print_unaccepted(plan->losses, kinds, names);
    REMEDY(plan, "to %s, add: --accept-loss %s", effect, names);
    if (printed.is_truncated)
        REMEDY(plan, "further names do not fit here, and the next attempt prints them");
}

static void remedy_print_restart(const struct esi_upgrade_plan *plan, const es_release_command *command)
{
    if (plan->needs_new_node || command->restart_children)
        REMEDY(plan, "to start a new OS process, which drops all states, use only: --restart");
    else
        REMEDY(plan,
               "to restart the children marked with !, which drops their states, add: --restart-children");
    remedy_print_accept(plan, ESI_LOSS_PENDING, "keep the old values until a later restart instead");
}

/* It prints the remedies for all causes, so that the next attempt succeeds. */
es_err esi_check_losses(struct esi_upgrade_plan *plan, const es_release_command *command)
{
    char names[ESI_LOSS_NAMES_BYTES];
    const bool is_unchecked = *plan->losses->unchecked && !command->unchecked;
    const bool needs_restart = plan_has_unaccepted(plan, ESI_LOSS_PENDING);
    const bool drops_data = esi_losses_print_unaccepted(plan->losses, ESI_LOSS_OF_DATA, names).count > 0;
    if (!is_unchecked && !needs_restart && !drops_data)
        return ES_OK;
    esi_plan_print_summary(plan);
    if (is_unchecked)
        REMEDY(plan,
               "to vouch that no type has changed, and that no static variable matters, add: --unchecked");
    if (needs_restart)
        remedy_print_restart(plan, command);
    if (plan_has_unaccepted(plan, ESI_LOSS_STATIC))
        REMEDY(plan, "keep lasting data in es_persistent_typed(), and list caches in .disposable_statics of "
                     "ES_APPLICATION()");
    if (drops_data) {
        remedy_print_accept(plan, ESI_LOSS_OF_DATA, "drop that data");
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
