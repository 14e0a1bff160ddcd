/* upgrade/trial/trial.h - the trial of the current version, as a state machine.
 *
 *                  BEGIN                 ALARM                    FAIL
 *       GOOD -----------> ON_TRIAL -----------> FALLING_BACK -----------> STUCK
 *        ^                  ^  ^                   |   |                    |
 *        | END, from        |  +------ DISMISS ----+---|--------------------+
 *        | any phase        | BEGIN                    | CONTROL
 *                           |                          v
 *                           +--------------------- CONTROL -----------> CONTROL_FAILED
 *                                                        CONTROL_ALARM
 *
 * trial.c has the whole table. Crashes are judged where they happen (alarm.h), so any thread may cause the two events
 * ALARM and CONTROL_ALARM. It then wakes the release handler, which causes all other events (lifecycle.h, control.h).
 * The phase and its rule are one atomic word (seq_cst).
 *
 * I1  Between two commands, the current version is on trial exactly if it is not the known good one.
 * I2  A trial begins before the commit, and a control directly after it, so no crash of a new version is overlooked.
 * I3  The first alarm stays until the handler has dealt with it, and keeps its rule.
 * I4  A fault counts in the phase in which it was judged. So a late alarm of the version on trial does not fail the
 *     control, and a late alarm of the control causes no fallback.
 *
 * models/trial.pml checks these. */
#ifndef UPGRADE_TRIAL_TRIAL_H
#define UPGRADE_TRIAL_TRIAL_H

#include <stdbool.h>

enum esi_trial_phase {
    ESI_TRIAL_GOOD,           /* the known good version runs */
    ESI_TRIAL_ON_TRIAL,       /* another version runs, or is about to */
    ESI_TRIAL_FALLING_BACK,   /* it has broken a rule, and the handler returns to the known good version */
    ESI_TRIAL_STUCK,          /* that has failed: the refused version runs until a command or a restart */
    ESI_TRIAL_CONTROL,        /* the known good version runs again, and is watched for the same fault */
    ESI_TRIAL_CONTROL_FAILED, /* it has failed, and the handler decides about the refusal */
    ESI_TRIAL_PHASES
};

enum esi_trial_event {
    ESI_TRIAL_EVENT_BEGIN,   /* a version that is not known good is about to become current */
    ESI_TRIAL_EVENT_ALARM,   /* the version on trial has broken a rule */
    ESI_TRIAL_EVENT_DISMISS, /* the version that has done so was replaced by another one on trial */
    ESI_TRIAL_EVENT_FAIL,    /* the fallback is impossible */
    ESI_TRIAL_EVENT_CONTROL, /* the fallback has succeeded, or an upgrade during the control has failed */
    ESI_TRIAL_EVENT_CONTROL_ALARM, /* the known good version has broken the rule of the control */
    ESI_TRIAL_EVENT_END,           /* a promotion, a rollback, or the end of the control */
    ESI_TRIAL_EVENTS
};

/* The rules that a version can break. docs/upgrades/trial.md has their thresholds. */
enum esi_trial_rule {
    ESI_TRIAL_RULE_NONE,
    ESI_TRIAL_RULE_CRASHES,
    ESI_TRIAL_RULE_KIND, /* of crashes: kinds.h */
    ESI_TRIAL_RULE_INTENSITY,
    ESI_TRIAL_RULE_TIMEOUTS,
    ESI_TRIAL_RULE_FAILURES, /* of es_release_count_failure() */
    ESI_TRIAL_RULE_HANG,
    ESI_TRIAL_RULE_HEALTH
};

struct esi_trial_state {
    enum esi_trial_phase phase;
    enum esi_trial_rule rule; /* of the fallback, or of the control; none in GOOD and ON_TRIAL */
};

static inline bool esi_phase_is_on_trial(enum esi_trial_phase phase)
{
    return phase == ESI_TRIAL_ON_TRIAL || phase == ESI_TRIAL_FALLING_BACK || phase == ESI_TRIAL_STUCK;
}

static inline bool esi_phase_is_control(enum esi_trial_phase phase)
{
    return phase == ESI_TRIAL_CONTROL || phase == ESI_TRIAL_CONTROL_FAILED;
}

/* Must the current version keep `rule`? */
static inline bool esi_trial_applies(struct esi_trial_state state, enum esi_trial_rule rule)
{
    return esi_phase_is_on_trial(state.phase) || state.rule == rule;
}

/* ---- the phase; any thread ---- */

struct esi_trial_state esi_trial_state(void);

static inline bool esi_version_is_on_trial(void)
{
    return esi_phase_is_on_trial(esi_trial_state().phase);
}

static inline bool esi_trial_is_falling_back(void)
{
    return esi_trial_state().phase == ESI_TRIAL_FALLING_BACK;
}

/* The current version has broken `rule`. `judged` is the state that the caller has read before it identified that
 * version. Does nothing if the rule does not apply there, or the phase has changed since. In the runtime. */
void esi_trial_raise_alarm(struct esi_trial_state judged, enum esi_trial_rule rule);

/* Changes the phase, and returns the state before. Only ALARM and CONTROL take a rule. Call from: the release
 * handler, and before it the process that opens the release. */
struct esi_trial_state esi_trial_step(enum esi_trial_event event, enum esi_trial_rule rule);

/* A release opens: the phase is GOOD, and no command runs. */
void esi_trial_clear(void);

/* ---- the command that runs; in any phase, and any thread ---- */

/* A canary tries the candidate, and may crash the servers of the current version. No supervisor gives up over those. */
void esi_trial_set_canary(bool runs);
/* A supervisor would give up. True: a canary runs, which must end now. */
bool esi_trial_spare_supervisor(void);
bool esi_trial_has_spared_supervisor(void);

/* An operator's rollback has arrived while there is a candidate. It counts until the next candidate. */
void esi_trial_set_cancelled(bool value);
bool esi_trial_is_cancelled(void);

/* True: a step of the command should stop waiting, because of that rollback or of a fallback. */
static inline bool esi_trial_interrupts_command(void)
{
    return esi_trial_is_falling_back() || esi_trial_is_cancelled();
}

/* While children stop and start for a change, their callers may fail. No crash counts then, and no supervisor gives up. */
void esi_trial_set_lenient(bool value);
bool esi_trial_is_lenient(void);

/* The node is about to kill children. For a few seconds no supervisor gives up. */
void esi_trial_delay_giving_up(void);
bool esi_trial_delays_giving_up(void);

#endif
