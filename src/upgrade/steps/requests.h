/* upgrade/steps/requests.h - asks a supervisor or a listener to take one step, and decides what a failure means.
 * Call from: the release handler. */
#ifndef UPGRADE_STEPS_REQUESTS_H
#define UPGRADE_STEPS_REQUESTS_H

#include "upgrade/plan/plan.h"
#include "supervise/transition.h"

enum {
    ESI_STEP_DRAIN_MS = 1000, /* for the replies that a process still owes */
    ESI_STEP_SHORT_MS = 6000, /* a little more than the default .shutdown_ms */
};

/* Turns the result of a request into that of its step, and takes `reply`. ES_EINVAL: the process has replied with an
 * error, whose text follows `failure`. */
es_err esi_step_read_reply(es_err error, es_term reply, const char *failure);

/* Makes a request, and returns as esi_step_read_reply(). */
es_err esi_step_call(es_pid pid, es_literal request, int64_t timeout_ms, const char *failure);
es_err esi_step_ask_supervisor(es_pid supervisor, enum esi_transition_step step, es_term child,
                               int64_t timeout_ms);

/* Does the change of version continue if this step fails? */
bool esi_step_may_fail(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step);

/* Waits before another attempt to start a new child, which has failed `failures` times with `error`. False: the
 * failure stands. */
bool esi_step_await_retry(const struct esi_upgrade_plan *plan, const struct esi_plan_step *step, es_err error,
                          int failures);

/* Has `supervisor` repeat its last failed restart. False: that child still does not run. */
bool esi_steps_retry(es_pid supervisor);

#endif
