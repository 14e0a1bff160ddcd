/* alarm.c - counts crashes, timeouts and failures by version, and raises the alarm that starts a fall-back. */
#include "upgrade/trial/alarm.h"

#include <engset/link.h>
#include <engset/match.h>
#include "base/assert.h"
#include "platform/clock.h"
#include "proc/fault/error_trace.h"
#include "proc/fault/report.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/schedule.h"
#include "upgrade/trial/scores.h"
#include "upgrade/release/state.h"
#include "upgrade/trial/kinds.h"

ES_ATOMS(wake_up);

static _Atomic(bool) is_on_trial, is_lenient, has_canary, has_spared, has_failed_control;
static _Atomic(enum esi_alarm) alarm_state, control_rule;
static _Atomic(uint64_t) timed_out;      /* a pid id */
static _Atomic(uint64_t) last_failure;   /* an atom */
static _Atomic int64_t killing_until_ns; /* until then no supervisor gives up: the node kills its children */

void esi_release_clear_alarm(void)
{
    is_on_trial = false;
    esi_release_end_alarm(ESI_ALARM_NONE);
    killing_until_ns = 0;
    is_lenient = false;
    has_canary = false;
}

void esi_release_set_has_canary(bool value)
{
    has_spared = false;
    has_canary = value;
}

bool esi_release_has_spared_supervisor(void)
{
    return has_spared;
}

void esi_release_set_lenient(bool value)
{
    is_lenient = value;
}

void esi_release_set_on_trial(bool value)
{
    is_on_trial = value;
}

bool esi_release_is_on_trial(void)
{
    return is_on_trial;
}

void esi_release_set_control(enum esi_alarm rule)
{
    control_rule = rule;
    has_failed_control = false;
}

bool esi_release_has_failed_control(void)
{
    return has_failed_control;
}

bool esi_release_applies_rule(enum esi_alarm rule)
{
    return is_on_trial || control_rule == rule;
}

static bool rule_applies(enum esi_alarm rule, const struct esi_version *version)
{
    return version == esi_version_current && esi_release_applies_rule(rule);
}

es_pid esi_release_last_timed_out(void)
{
    return (es_pid){.id = timed_out};
}

es_atom esi_release_last_failure(void)
{
    return (es_atom){.w = last_failure};
}

enum esi_alarm esi_release_alarm(void)
{
    return alarm_state;
}

static bool alarm_is_raised(enum esi_alarm state)
{
    return state != ESI_ALARM_NONE && state != ESI_ALARM_STUCK;
}

bool esi_release_alarm_is_raised(void)
{
    return alarm_is_raised(alarm_state);
}

void esi_release_end_alarm(enum esi_alarm outcome)
{
    const enum esi_alarm before = atomic_exchange(&alarm_state, outcome);
    esi_assert(!alarm_is_raised(outcome));
    esi_assert(outcome == ESI_ALARM_NONE || alarm_is_raised(before));
}

void esi_release_raise_alarm(enum esi_alarm cause)
{
    enum esi_alarm none = ESI_ALARM_NONE;
    struct esi_message *message;
    esi_assert(alarm_is_raised(cause));
    const bool is_control = !is_on_trial && cause == control_rule;
    const bool is_first = is_control ? !atomic_exchange(&has_failed_control, true)
                                     : atomic_compare_exchange_strong(&alarm_state, &none, cause);
    if (!is_first)
        return;
    if (esi_message_copy(es_from_atom(wake_up), &message) != ES_OK)
        return; /* the handler finds the alarm at its next check */
    if (!esi_signal_push(esi_release_handler, message))
        esi_message_free(message);
}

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

static void alarm_count_kind(const struct esi_process *self, struct esi_version *version, es_term reason)
{
    uintptr_t functions[2];
    struct esi_kind kind;
    crash_find_functions(self, version, functions);
    if (!esi_kind_of(reason, functions[0], functions[1], &kind))
        return;
    esi_kinds_add(version, &kind);
    if (!rule_applies(ESI_ALARM_KIND, version) || alarm_state != ESI_ALARM_NONE)
        return;
    if (is_on_trial ? esi_kinds_blame(version, &kind) : esi_kinds_repeats_verdict(version, &kind))
        esi_release_raise_alarm(ESI_ALARM_KIND);
}

void esi_release_crashed(const struct esi_process *self, es_term reason)
{
    if (!esi_version_current || is_lenient || !is_crash(reason) || self->defers_frees ||
        is_due_to_pause(reason))
        return;
    struct esi_version *version = version_of_fault();
    if (!version && !self->has_behaviour)
        version = esi_version_at((uintptr_t)self->react);
    if (!version)
        version = esi_version_at((uintptr_t)self->function);
    if (!version)
        return;
    version->scores.counts[ESI_SCORE_VIOLATIONS] +=
        es_is(reason, es_am_protocol) || es_is(es_tuple_get(reason, 0), es_am_protocol);
    version->scores.counts[ESI_SCORE_CRASHES]++;
    if (rule_applies(ESI_ALARM_CRASHES, version) &&
        esi_verdict_crashes_too_often(esi_score_of(version, ESI_SCORE_CRASHES),
                                      esi_score_of_baseline(ESI_SCORE_CRASHES)))
        esi_release_raise_alarm(ESI_ALARM_CRASHES);
    alarm_count_kind(self, version, reason);
}

/* After a restart the kinds of the known good version are unknown, so no kind is new. */
bool es_release_falls_back(void)
{
    if (!esi_enter())
        return false;
    const struct esi_version *current = esi_code_hooks.has_versions ? esi_version_current : NULL;
    const bool may_blame = current && is_on_trial && alarm_state == ESI_ALARM_NONE && esi_baseline.is_known;
    const bool blames = may_blame && esi_kinds_blame_new(current);
    if (blames)
        esi_release_raise_alarm(ESI_ALARM_KIND);
    esi_leave();
    return blames || (current && is_on_trial && esi_release_alarm_is_raised());
}

void esi_release_timed_out(uint64_t server, bool is_call)
{
    es_info info;
    if (!esi_version_current || is_lenient || (is_call && esi_pause_is_recent()) ||
        !es_process_info((es_pid){.id = server}, &info))
        return;
    struct esi_version *version = esi_release_version_of(info.function);
    /* Calls of a good version time out, too: without its rate they prove nothing. */
    if (!version || (is_call && is_on_trial && !esi_baseline.is_known))
        return;
    esi_score_add(version, ESI_SCORE_TIMEOUTS);
    if (!rule_applies(ESI_ALARM_TIMEOUTS, version))
        return;
    timed_out = server;
    if (esi_verdict_crashes_too_often(esi_score_of(version, ESI_SCORE_TIMEOUTS),
                                      esi_score_of_baseline(ESI_SCORE_TIMEOUTS)))
        esi_release_raise_alarm(ESI_ALARM_TIMEOUTS);
}

static void alarm_count_failure(struct esi_version *current, es_atom cause)
{
    esi_score_add(current, ESI_SCORE_FAILURES);
    if (!rule_applies(ESI_ALARM_FAILURES, current))
        return;
    last_failure = cause.w ? cause.w : es_am_undefined.w;
    if (esi_verdict_crashes_too_often(esi_score_of(current, ESI_SCORE_FAILURES),
                                      esi_score_of_baseline(ESI_SCORE_FAILURES)))
        esi_release_raise_alarm(ESI_ALARM_FAILURES);
}

void es_release_count_failure(es_atom version, es_atom cause)
{
    esi_enter();
    struct esi_version *current = esi_version_current;
    if (current && !is_lenient && es_atom_equal(current->atom, version) && !esi_pause_is_recent())
        alarm_count_failure(current, cause);
    esi_leave();
}

void esi_release_delay_giving_up(void)
{
    enum { RESTARTS_MS = 5000 };
    killing_until_ns = (int64_t)esi_deadline_in_ms(RESTARTS_MS);
}

void esi_release_kill(es_pid pid)
{
    esi_release_delay_giving_up();
    es_send_exit(pid, es_am_kill);
}

void esi_release_restart_failed(const void *address)
{
    struct esi_version *version = esi_version_at((uintptr_t)address);
    if (version && !is_lenient)
        version->scores.failing_supervisor = es_self().id;
}

bool esi_release_goes_back(const void *address)
{
    const struct esi_version *version = esi_version_at((uintptr_t)address);
    if (version && (is_lenient || (int64_t)esi_clock_now_ns() < killing_until_ns))
        return true;
    if (has_canary && version == esi_version_current) {
        has_spared = true;
        return true;
    }
    /* That fails a control of any rule, which the node's end would cut short. The supervisor awaits the withdrawal. */
    const enum esi_alarm rule = is_on_trial ? ESI_ALARM_INTENSITY : control_rule;
    if (rule == ESI_ALARM_NONE || !version || version != esi_version_current)
        return false;
    /* Crashes after a pause are not counted, but a fall-back is still better than the node's end. */
    const bool has_failed =
        version->scores.failing_supervisor ||
        version->scores.counts[ESI_SCORE_CRASHES] + esi_score_of(version, ESI_SCORE_TIMEOUTS).count > 0;
    if (!has_failed && !esi_pause_is_recent())
        return false;
    esi_enter();
    esi_release_raise_alarm(rule);
    esi_leave();
    return alarm_state != ESI_ALARM_STUCK;
}
