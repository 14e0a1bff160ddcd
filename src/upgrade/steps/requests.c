/* requests.c - the requests by which steps are taken, and the rules for their failures. */
#include "upgrade/steps/requests.h"

#include <engset/link.h>
#include <engset/logger.h>
#include "behaviour/retry.h"
#include "behaviour/why.h"
#include "upgrade/trial/trial.h"
#include "upgrade/steps/subtree.h"

/* A process that has exited needs no step: its successor starts in the current version. */
es_err esi_step_read_reply(es_err error, es_term reply, const char *failure)
{
    es_term reason;
    if (error == ES_OK && es_match(reply, ES_TUPLE(es_am_error, &reason)))
        error = esi_fail_why(ES_EINVAL, reason, "%s", failure);
    es_drop(reply);
    return error == ES_ECLOSED ? ES_OK : error;
}

es_err esi_step_call(es_pid pid, es_literal request, int64_t timeout_ms, const char *failure)
{
    es_term reply = es_none();
    es_err error;
    ESI_RETRY(error = es_try_call(pid, es_lend(request), timeout_ms, &reply));
    return esi_step_read_reply(error, reply, failure);
}

es_err esi_step_ask_supervisor(es_pid supervisor, enum esi_transition_step step, es_term child,
                               int64_t timeout_ms)
{
    return esi_step_call(supervisor, ES_TUPLE(transition_request, (int)step, child), timeout_ms,
                         "it cannot start");
}

/* A new child with a backoff may be waiting for a device or a peer. */
bool esi_step_may_fail(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step)
{
    if (plan->is_way_back)
        return true;
    if (step->kind != ESI_PLAN_STEP_START || step->child->fate != ESI_FATE_ADDED)
        return false;
    return step->child->change->specs[ESI_AFTER]->backoff.first_ms > 0;
}

static bool spec_is_repeatable(const struct esi_upgrade_plan *plan, const es_child_spec *spec)
{
    (void)plan;
    return spec->restart != ES_TEMPORARY;
}

/* A temporary child is a job that must not run twice, also below a new supervisor. */
bool esi_step_await_retry(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step, es_err error,
                          int failures)
{
    enum { RETRIES = 3, FIRST_PAUSE_MS = 100 };
    if (error != ES_EINVAL || failures > RETRIES || esi_step_may_fail(plan, step))
        return false;
    if (step->child->fate != ESI_FATE_ADDED || esi_trial_interrupts_command())
        return false;
    if (!esi_subtree_visit(plan, step->child->change->specs[ESI_AFTER], spec_is_repeatable, 0))
        return false;
    es_log(ES_LOG_WARNING, "release: %s: %s; trying again", step->subject, es_last_detail());
    es_sleep(FIRST_PAUSE_MS << (failures - 1));
    return true;
}

bool esi_steps_retry(es_pid supervisor)
{
    return esi_step_ask_supervisor(supervisor, ESI_TRANSITION_RETRY, es_nil(), ESI_STEP_SHORT_MS) == ES_OK;
}
