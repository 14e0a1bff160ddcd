/* steps.c - raises the canary's share step by step, as long as it is no worse than the current version. */
#include <engset/link.h>
#include <string.h>
#include "base/assert.h"
#include "listener/listener.h"
#include "platform/clock.h"
#include "proc/schedule/active_time.h"
#include "upgrade/canary/subject.h"
#include "upgrade/command/commands.h"
#include "upgrade/canary/children.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/client_output.h"
#include "upgrade/trial/killed_trials.h"

enum { POLL_MS = 5, GUEST_POLLS = 20, DRAIN_MS = 600000, PERCENT = 100, HALF_PERCENT = 50 };

static const struct esi_canary_subject *subject; /* NULL: no trial runs */

struct trial {
    const es_release_proxy *options;
    struct esi_upgrade_plan *plan;
    int64_t limit_ms, polls;
    int share;
    int lower_share;    /* the highest one below 100 %; 0: there is no other */
    bool needs_control; /* the version seems worse at 100 %, where it may only be the victim of an outage */
};

/* ---- the subject ---- */

static es_pid subject_find(const struct esi_release_request *request)
{
    es_atom name;
    return es_atom_find(request->service, strlen(request->service), &name) == ES_OK ? es_whereis(name)
                                                                                    : ES_NO_PID;
}

static const struct esi_canary_subject *subject_of(es_pid pid)
{
    return esi_is_listener(pid) ? &esi_canary_listener : &esi_canary_server;
}

static const es_child_spec *subject_find_spec(es_pid pid)
{
    es_info info;
    const struct esi_spec_report *report =
        es_process_info(pid, &info) ? esi_survey_find_supervisor(info.parent) : NULL;
    for (int64_t i = 0; report && i < report->child_count; i++) {
        if (es_pid_equal(report->children[i].pid, pid) && report->children[i].change)
            return report->children[i].change->specs[ESI_AFTER];
    }
    return NULL;
}

es_pid esi_canary_replaces(const struct esi_release_request *request)
{
    const es_pid pid = subject_find(request);
    return esi_is_listener(pid) ? ES_NO_PID : pid;
}

es_err esi_canary_check(const struct esi_release_request *request, struct esi_upgrade_plan *plan)
{
    const es_pid pid = subject_find(request);
    const es_err error = es_pid_is_none(pid) ? es_fail(ES_ENOTFOUND, "no process has that name")
                                             : subject_of(pid)->check(pid, request, plan);
    return error == ES_OK ? ES_OK : esi_fail_within(error, "no proxy for %s", request->service);
}

/* ---- the steps ---- */

/* Does a verdict against the version have to be confirmed at a lower share? */
static bool trial_needs_control(const struct trial *t)
{
    if (t->share < PERCENT)
        return false;
    if (t->lower_share > 0)
        return true;
    return subject->suspects_outage && subject->suspects_outage();
}

/* Waits a moment, and checks whether the trial may continue. */
static es_err trial_poll(struct trial *t)
{
    es_sleep(POLL_MS);
    if (esi_trial_is_cancelled())
        return es_fail(ES_EPROTO, "it was rolled back by command");
    if (esi_trial_is_falling_back())
        return es_fail(ES_ECLOSED, "the node is rolling back to its known good version");
    if (esi_trial_has_spared_supervisor())
        return es_fail(ES_ECLOSED,
                       "a supervisor would have given up, perhaps because of the canary: see the log");
    esi_killed_trials_update();
    t->polls++;
    const es_err error = t->polls % GUEST_POLLS == 0 ? esi_steps_renew_guests(t->plan) : ES_OK;
    if (error != ES_OK)
        return error;
    const es_err verdict = subject->poll();
    t->needs_control = verdict == ES_EPROTO && trial_needs_control(t);
    return verdict;
}

static int64_t time_since_ms(int64_t time_ns)
{
    return (esi_active_now_ns() - time_ns) / ESI_NS_PER_MS;
}

/* Does the step wait until the requested error rate is excluded? The last step with a control is the first that does. */
static bool trial_awaits_rate(const struct trial *t, struct esi_errors sample)
{
    const double rate = (double)t->options->max_error_percent / PERCENT;
    if (rate == 0 || t->share == 0 || t->share < t->lower_share)
        return false;
    return !esi_verdict_excludes_rate(sample, rate);
}

static es_err trial_fail_overdue(const struct trial *t, struct esi_canary_progress progress)
{
    if (progress.unanswered > 0 && progress.lacks_control)
        return es_fail(
            ES_ETIMEOUT,
            "the new version has not answered %lld calls, and the old one has had none to compare with",
            (long long)progress.unanswered);
    if (progress.unanswered > 0)
        return es_fail(ES_EPROTO, "it has not answered %lld calls", (long long)progress.unanswered);
    if (progress.calls < t->options->step_calls)
        return es_fail(ES_ETIMEOUT,
                       "the new version has had too few calls for a comparison: lower --step-calls");
    return es_fail(ES_ETIMEOUT,
                   "%lld errors in %lld calls do not exclude an error rate of %g %%: raise --timeout or "
                   "--max-error-percent",
                   (long long)progress.total.errors, (long long)progress.total.calls,
                   (double)t->options->max_error_percent);
}

/* Runs a step until it has had its time and its calls. */
static es_err trial_collect(struct trial *t, int share)
{
    const int64_t begun_ns = esi_active_now_ns(), calls = share > 0 ? t->options->step_calls : 0;
    es_err error = ES_OK;
    t->share = share;
    subject->begin_step(share);
    while (error == ES_OK) {
        const struct esi_canary_progress progress = subject->progress();
        const int64_t overtime_ms = time_since_ms(begun_ns) - t->options->step_ms;
        const bool has_enough = progress.calls >= calls && !trial_awaits_rate(t, progress.total);
        if (overtime_ms >= 0 && has_enough)
            break;
        if (overtime_ms >= t->limit_ms)
            return trial_fail_overdue(t, progress);
        error = trial_poll(t);
    }
    return error;
}

static es_err trial_step(struct trial *t, int share)
{
    const int64_t begun_ns = esi_active_now_ns();
    es_err error = trial_collect(t, share);
    while (error == ES_OK) {
        error = subject->end_step();
        if (error == ES_EBUSY) {
            error = trial_poll(t);
        } else if (error == ES_ETIMEOUT && time_since_ms(begun_ns) < t->options->step_ms + t->limit_ms) {
            esi_release_log("proxy: the step is repeated: %s", es_last_detail());
            error = trial_collect(t, share);
        } else {
            break;
        }
    }
    return error;
}

static es_err trial_drain(struct trial *t)
{
    const int64_t deadline_ns = es_now_ns() + t->limit_ms * ESI_NS_PER_MS;
    es_err error = ES_OK;
    if (subject->old_conversations() > 0)
        esi_release_log("proxy: %lld old conversations finish", (long long)subject->old_conversations());
    while (error == ES_OK && subject->old_conversations() > 0 && es_now_ns() < deadline_ns)
        error = trial_poll(t);
    if (error == ES_OK && subject->old_conversations() > 0)
        esi_release_log("proxy: the time is over: %lld old conversations continue with the new version",
                        (long long)subject->old_conversations());
    return error;
}

/* Runs the step of 100 %, and lets the old conversations finish. */
static es_err trial_finish(struct trial *t)
{
    const es_err error = trial_step(t, PERCENT);
    return error == ES_OK && subject->old_conversations ? trial_drain(t) : error;
}

/* As trial_finish(), but alternates with a lower share while the version seems worse. */
static es_err trial_finish_with_control(struct trial *t)
{
    const int control_share = t->lower_share ?: HALF_PERCENT;
    es_err error = trial_finish(t);
    const int64_t begun_ns = esi_active_now_ns();
    while (t->needs_control) {
        if (time_since_ms(begun_ns) >= t->limit_ms)
            return esi_fail_within(ES_ETIMEOUT, "too few clients confirm at %d %% what shows at 100 %%",
                                   control_share);
        esi_release_log("proxy: the versions are compared again, because %s", es_last_detail());
        t->needs_control = false;
        error = trial_step(t, control_share);
        if (error == ES_OK)
            error = trial_finish(t);
    }
    return error;
}

static void trial_report_rate(void)
{
    const struct esi_errors sample = subject->progress().total;
    esi_release_log(
        "proxy: version %s has had %lld errors in %lld calls, which rules out an error rate above "
        "%.3g %% with 95 %% confidence",
        esi_version_candidate->name, (long long)sample.errors, (long long)sample.calls,
        PERCENT * esi_verdict_excluded_rate(sample));
}

es_err esi_canary_run(const struct esi_release_request *request, struct esi_upgrade_plan *plan)
{
    struct trial t = {.options = &request->command.proxy,
                      .plan = plan,
                      .limit_ms = request->command.timeout_ms ?: DRAIN_MS};
    const es_pid pid = subject_find(request);
    esi_assert(!subject); /* esi_canary_end() follows each trial */
    subject = subject_of(pid);
    esi_trial_set_canary(true);
    es_err error = subject->open(pid, request, subject_find_spec(pid));
    if (error != ES_OK)
        return esi_fail_within(error, "no proxy for %s", request->service);
    for (const int *share = request->steps; *share < PERCENT; share++)
        t.lower_share = *share;
    error = trial_step(&t, 0); /* a proxy learns which conversations exist */
    for (const int *share = request->steps; error == ES_OK && *share < PERCENT; share++)
        error = trial_step(&t, *share);
    if (error == ES_OK)
        error = trial_finish_with_control(&t);
    if (error == ES_OK)
        trial_report_rate();
    return error;
}

void esi_canary_end(bool takes_new)
{
    if (!subject)
        return;
    subject->close(takes_new);
    subject = NULL;
    esi_trial_set_canary(false);
}
