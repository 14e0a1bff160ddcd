/* children.c - starts the guests of a canary, and restarts those that exit. */
#include "upgrade/canary/children.h"

#include <engset/link.h>
#include <string.h>
#include "upgrade/plan/print.h"
#include "upgrade/steps/guests.h"
#include "upgrade/steps/renames.h"
#include "upgrade/steps/requests.h"

/* Does the child take the place of one that is removed, as after a move? */
static bool step_replaces(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    const es_child_spec *spec = step->child->change->specs[ESI_AFTER];
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *stop = ESI_PLAN_STEP_OF(node);
        es_info info;
        if (stop->kind != ESI_PLAN_STEP_STOP || stop->child->fate != ESI_FATE_REMOVED ||
            !es_process_info(stop->pid, &info))
            continue;
        const struct esi_part *part = esi_version_part_by_main(plan->from, info.function);
        const bool is_alike = part && spec->behaviour ? strcmp(part->name, spec->behaviour->name) == 0
                                                      : es_atom_equal(stop->child->id, step->child->id);
        if (spec->name ? info.name.w == esi_value_of_name(spec->name) : is_alike)
            return true;
    }
    return false;
}

/* Starts one new child, or notes that it has to wait for the switch. */
static es_err step_start_for_canary(struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    const bool must_wait = !esi_spec_allows_early_start(plan, step->child->change->specs[ESI_AFTER]);
    if (must_wait || step->child->is_temporary || step->child->is_due || step_replaces(plan, step)) {
        esi_plan_add(plan, ESI_PLAN_NOTE, step->subject, NULL, 1, "starts only after the canary");
        return ES_OK;
    }
    const es_err error = esi_guest_add(plan, step);
    if (error != ES_EINVAL || (esi_plan_only_adds(plan) && !esi_step_may_fail(plan, step)))
        return error;
    esi_plan_add(plan, ESI_PLAN_WARNING, step->subject, NULL, 1, "starts only after the canary: %s",
                 es_last_detail());
    return ES_OK;
}

es_err esi_steps_start_for_canary(struct esi_upgrade_plan *plan)
{
    es_err error = ES_OK;
    esi_steps_add_aliases(plan);
    ESI_LIST_EACH(node, &plan->steps)
    {
        const struct esi_plan_step *step = ESI_PLAN_STEP_OF(node);
        if (error == ES_OK && step->kind == ESI_PLAN_STEP_START && step->child->fate == ESI_FATE_ADDED)
            error = step_start_for_canary(plan, step);
    }
    if (error == ES_OK)
        esi_plan_print(plan);
    return error;
}

/* Tries to start each permanent guest, which its supervisor rejects while the child runs. Only successful starts count
 * as restarts, since a failed one may be due to an outage. */
es_err esi_steps_renew_guests(struct esi_upgrade_plan *plan)
{
    enum { RESTARTS_MAX = 5 };
    for (struct esi_plan_guest *guest = plan->guests; guest; guest = guest->earlier) {
        const es_child_spec *spec = guest->step->child->change->specs[ESI_AFTER];
        if (!es_process_info(guest->supervisor, &(es_info){0}))
            return es_fail(ES_ECLOSED, "the supervisor of %s has exited", guest->step->subject);
        if (spec->restart == ES_PERMANENT && esi_guest_start(plan, guest->step) == ES_OK)
            guest->restarts++;
        if (guest->restarts >= RESTARTS_MAX && spec->backoff.first_ms <= 0)
            return es_fail(ES_EPROTO, "its child %s has exited %d times", guest->step->subject,
                           guest->restarts);
    }
    return ES_OK;
}
