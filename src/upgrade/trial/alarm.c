/* alarm.c - attributes crashes, timeouts and failures to a version, and applies the rules to their counts.
 *
 * Each hook reads the state of the trial before it compares a version with the current one: I4 of trial.h. */
#include "upgrade/trial/alarm.h"

#include <engset/link.h>
#include <engset/match.h>
#include "proc/fault/error_trace.h"
#include "proc/fault/report.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/schedule.h"
#include "upgrade/trial/kinds.h"
#include "upgrade/trial/scores.h"
#include "upgrade/trial/trial.h"

static bool score_is_too_high(const struct esi_version *version, enum esi_score score)
{
    return esi_verdict_crashes_too_often(esi_score_of(version, score), esi_score_of_baseline(score));
}

/* Adds 1 to a score, and raises the alarm for `rule` if that is now too far above the baseline. */
static void alarm_count(struct esi_version *version, enum esi_score score, enum esi_trial_rule rule)
{
    const struct esi_trial_state state = esi_trial_state();
    esi_score_add(version, score);
    if (version == esi_version_current && score_is_too_high(version, score))
        esi_trial_raise_alarm(state, rule);
}

/* ---- crashes ---- */

/* A process that traps exits may end itself with the reason of an exit signal. */
static bool is_crash(es_term reason)
{
    return !es_is(reason, es_am_normal) && !es_is(reason, es_am_shutdown) && !es_is(reason, es_am_killed) &&
           !(es_tuple_size(reason) == 2 && es_is(es_tuple_get(reason, 0), es_am_shutdown));
}

/* A caller ends so when its call has timed out. */
static bool is_due_to_pause(es_term reason)
{
    const es_term head = es_is_tuple(reason) ? es_tuple_get(reason, 0) : reason;
    return es_is(head, es_am_timeout) && esi_pause_is_recent();
}

/* The innermost module of a fault need not be that of the process: an event handler and an exported function
 * run in processes of the runtime. NULL: the process has no fault, or had it outside of all modules. */
static struct esi_version *version_of_fault(void)
{
    const uintptr_t *frames;
    const int count = esi_report_fault_frames(&frames);
    for (int i = 0; i < count; i++) {
        struct esi_version *version = esi_version_at(frames[i]);
        if (version && !version->is_builtin)
            return version;
    }
    return NULL;
}

/* Writes the two innermost functions of `version` in which `self` has crashed. Only a fault, or an error that the
 * runtime has found, has a backtrace. After es_exit() the function of the process stands for them. */
static void crash_find_functions(const struct esi_process *self, const struct esi_version *version,
                                 uintptr_t out[static 2])
{
    uintptr_t traced[ESI_FAULT_FRAMES];
    const uintptr_t *frames = traced;
    const int frame_count = esi_report_fault_frames(&frames) ?: esi_error_trace_of_user(self, traced);
    int count = 0;
    out[0] = (uintptr_t)self->function;
    out[1] = 0;
    for (int i = 0; i < frame_count && count < 2; i++) {
        if (esi_version_at(frames[i]) == version)
            out[count++] = i > 0 ? frames[i] - 1 : frames[i]; /* a return address follows its call */
    }
}

/* Counts the crash under its kind. False: it has none. */
static bool crash_count_kind(const struct esi_process *self, struct esi_version *version, es_term reason,
                             struct esi_kind *out)
{
    uintptr_t functions[2];
    crash_find_functions(self, version, functions);
    if (esi_kind_of(reason, functions[0], functions[1], out) && esi_kinds_add(version, out))
        return true;
    esi_score_add(version, ESI_SCORE_WITHOUT_KIND);
    return false;
}

/* The current version has crashed in `kind`; NULL: in none. Returns the rule that it has thereby broken, or none. */
static enum esi_trial_rule crash_find_broken_rule(const struct esi_version *version,
                                                  enum esi_trial_phase phase, const struct esi_kind *kind)
{
    if (phase == ESI_TRIAL_ON_TRIAL) {
        if (score_is_too_high(version, ESI_SCORE_CRASHES))
            return ESI_TRIAL_RULE_CRASHES;
        if (kind && esi_kinds_blame(version, kind))
            return ESI_TRIAL_RULE_KIND;
    } else if (phase == ESI_TRIAL_CONTROL) {
        if (kind && esi_kinds_is_cause(kind))
            return ESI_TRIAL_RULE_KIND;
        if (!kind && score_is_too_high(version, ESI_SCORE_WITHOUT_KIND))
            return ESI_TRIAL_RULE_CRASHES;
    }
    return ESI_TRIAL_RULE_NONE;
}

/* NULL: the crash is not that of a version. */
static struct esi_version *version_of_crash(const struct esi_process *self)
{
    struct esi_version *version = version_of_fault();
    if (!version && !self->has_behaviour)
        version = esi_version_at((uintptr_t)self->react);
    return version ?: esi_version_at((uintptr_t)self->function);
}

void esi_release_crashed(const struct esi_process *self, es_term reason)
{
    if (!esi_version_current || esi_trial_is_lenient())
        return;
    if (!is_crash(reason) || self->defers_frees || is_due_to_pause(reason))
        return;
    struct esi_version *version = version_of_crash(self);
    if (!version)
        return;
    if (es_is(reason, es_am_protocol) || es_is(es_tuple_get(reason, 0), es_am_protocol))
        esi_score_add(version, ESI_SCORE_VIOLATIONS);
    /* The kind comes first, so that the control knows it for each crash that has contributed to the alarm. */
    struct esi_kind kind;
    const bool has_kind = crash_count_kind(self, version, reason, &kind);
    esi_score_add(version, ESI_SCORE_CRASHES);
    const struct esi_trial_state state = esi_trial_state();
    if (version != esi_version_current)
        return;
    const enum esi_trial_rule rule = crash_find_broken_rule(version, state.phase, has_kind ? &kind : NULL);
    if (rule != ESI_TRIAL_RULE_NONE)
        esi_trial_raise_alarm(state, rule);
}

/* The node has no backtrace of such a crash, so it has no kind. */
void esi_release_isolated_exited(es_atom version, es_term reason)
{
    esi_enter();
    const struct esi_trial_state state = esi_trial_state();
    struct esi_version *current = esi_version_current;
    const bool counts = is_crash(reason) && !is_due_to_pause(reason) && !esi_trial_is_lenient();
    if (counts && current && es_atom_equal(current->atom, version)) {
        esi_score_add(current, ESI_SCORE_WITHOUT_KIND);
        esi_score_add(current, ESI_SCORE_CRASHES);
        const enum esi_trial_rule rule = crash_find_broken_rule(current, state.phase, NULL);
        if (rule != ESI_TRIAL_RULE_NONE)
            esi_trial_raise_alarm(state, rule);
    }
    esi_leave();
}

/* After a restart the kinds of the known good version are unknown, so no kind is new. */
static bool alarm_blames_new_kind(void)
{
    const struct esi_trial_state state = esi_trial_state();
    const struct esi_version *current = esi_code_hooks.has_versions ? esi_version_current : NULL;
    if (!current)
        return false;
    if (state.phase == ESI_TRIAL_ON_TRIAL && esi_baseline.is_known && esi_kinds_blame_new(current)) {
        esi_trial_raise_alarm(state, ESI_TRIAL_RULE_KIND);
        return true;
    }
    return esi_trial_is_falling_back();
}

bool es_release_falls_back(void)
{
    if (!esi_enter())
        return false;
    const bool falls_back = alarm_blames_new_kind();
    esi_leave();
    return falls_back;
}

/* ---- timeouts and failures ---- */

void esi_release_timed_out(uint64_t server, bool is_call)
{
    es_info info;
    if (!esi_version_current || esi_trial_is_lenient() || (is_call && esi_pause_is_recent()))
        return;
    /* Calls of a good version time out, too: without its rate they prove nothing. */
    if (is_call && esi_version_is_on_trial() && !esi_baseline.is_known)
        return;
    if (!es_process_info((es_pid){.id = server}, &info))
        return;
    struct esi_version *version = esi_release_version_of(info.function);
    if (!version)
        return;
    version->scores.last_timed_out = server;
    alarm_count(version, ESI_SCORE_TIMEOUTS, ESI_TRIAL_RULE_TIMEOUTS);
}

void es_release_count_failure(es_atom version, es_atom cause)
{
    esi_enter();
    struct esi_version *current = esi_version_current;
    if (current && es_atom_equal(current->atom, version) && !esi_trial_is_lenient() &&
        !esi_pause_is_recent()) {
        current->scores.last_failure = cause.w ?: es_am_undefined.w;
        alarm_count(current, ESI_SCORE_FAILURES, ESI_TRIAL_RULE_FAILURES);
    }
    esi_leave();
}

/* ---- supervisors ---- */

void esi_release_kill(es_pid pid)
{
    esi_trial_delay_giving_up();
    es_send_exit(pid, es_am_kill);
}

void esi_release_restart_failed(const void *address)
{
    struct esi_version *version = esi_version_at((uintptr_t)address);
    if (!version || esi_trial_is_lenient())
        return;
    version->scores.failing_supervisor = es_self().id;
    esi_score_add(version, ESI_SCORE_FAILED_RESTARTS);
}

static bool version_has_failed(const struct esi_version *version)
{
    const struct esi_scores *scores = &version->scores;
    if (scores->failing_supervisor)
        return true;
    return scores->counts[ESI_SCORE_CRASHES] > 0 || scores->counts[ESI_SCORE_TIMEOUTS] > 0;
}

bool esi_release_goes_back(const void *address)
{
    const struct esi_trial_state state = esi_trial_state();
    const struct esi_version *version = esi_version_at((uintptr_t)address);
    if (!version)
        return false;
    if (esi_trial_is_lenient() || esi_trial_delays_giving_up())
        return true;
    if (version != esi_version_current)
        return false;
    if (esi_trial_spare_supervisor())
        return true;
    if (state.phase == ESI_TRIAL_GOOD || state.phase == ESI_TRIAL_STUCK)
        return false;
    /* Crashes after a pause are not counted, but a fall-back is still better than the node's end. */
    if (!version_has_failed(version) && !esi_pause_is_recent())
        return false;
    /* The node's end would cut a control short. So a control of any rule fails, and the supervisor awaits its result. */
    esi_enter();
    esi_trial_raise_alarm(state, esi_phase_is_control(state.phase) ? state.rule : ESI_TRIAL_RULE_INTENSITY);
    esi_leave();
    return true;
}
