/* trial.c - holds the state of the trial, and changes its phase under a table of transitions. */
#include "upgrade/trial/trial.h"

#include "base/assert.h"
#include "platform/clock.h"
#include "proc/schedule/schedule.h"
#include "upgrade/release/state.h"

enum canary { CANARY_NONE, CANARY_RUNS, CANARY_HAS_SPARED };

static struct trial {
    _Atomic(struct esi_trial_state) state; /* only esi_trial_step() changes it */
    _Atomic(enum canary) canary;
    _Atomic(bool) is_cancelled, is_lenient;
    _Atomic int64_t killing_until_ns;
} trial;

/* ---- the phase ---- */

enum outcome { FORBIDDEN, IGNORED, CHANGES };

/* clang-format off */
#define TO(phase) {CHANGES, ESI_TRIAL_##phase}
#define STAYS     {.outcome = IGNORED}
#define NEVER     {.outcome = FORBIDDEN}

/* The alarms come from any thread at any time, so no phase forbids them. */
static const struct transition {
    enum outcome outcome;
    enum esi_trial_phase to;
} transitions[ESI_TRIAL_PHASES][ESI_TRIAL_EVENTS] = {
    /*                            BEGIN         ALARM             DISMISS       FAIL       CONTROL      CONTROL_ALARM       END */
    [ESI_TRIAL_GOOD]           = {TO(ON_TRIAL), STAYS,            NEVER,        NEVER,     NEVER,       STAYS,              STAYS},
    [ESI_TRIAL_ON_TRIAL]       = {STAYS,        TO(FALLING_BACK), STAYS,        NEVER,     TO(CONTROL), STAYS,              TO(GOOD)},
    [ESI_TRIAL_FALLING_BACK]   = {STAYS,        STAYS,            TO(ON_TRIAL), TO(STUCK), TO(CONTROL), STAYS,              TO(GOOD)},
    [ESI_TRIAL_STUCK]          = {STAYS,        STAYS,            TO(ON_TRIAL), NEVER,     NEVER,       STAYS,              TO(GOOD)},
    [ESI_TRIAL_CONTROL]        = {TO(ON_TRIAL), STAYS,            NEVER,        NEVER,     NEVER,       TO(CONTROL_FAILED), TO(GOOD)},
    [ESI_TRIAL_CONTROL_FAILED] = {TO(ON_TRIAL), STAYS,            NEVER,        NEVER,     NEVER,       STAYS,              TO(GOOD)},
};
/* clang-format on */

struct esi_trial_state esi_trial_step(enum esi_trial_event event, enum esi_trial_rule rule)
{
    const bool takes_rule = event == ESI_TRIAL_EVENT_ALARM || event == ESI_TRIAL_EVENT_CONTROL;
    const bool keeps_rule = event == ESI_TRIAL_EVENT_FAIL || event == ESI_TRIAL_EVENT_CONTROL_ALARM;
    esi_assert(takes_rule == (rule != ESI_TRIAL_RULE_NONE));
    struct esi_trial_state before = trial.state;
    for (;;) {
        const struct transition *transition = &transitions[before.phase][event];
        esi_assert(transition->outcome != FORBIDDEN);
        if (transition->outcome == IGNORED)
            return before;
        const struct esi_trial_state after = {transition->to, keeps_rule ? before.rule : rule};
        if (atomic_compare_exchange_strong(&trial.state, &before, after))
            return before;
    }
}

struct esi_trial_state esi_trial_state(void)
{
    return trial.state;
}

void esi_trial_raise_alarm(struct esi_trial_state judged, enum esi_trial_rule rule)
{
    bool is_first = false;
    if (judged.phase == ESI_TRIAL_ON_TRIAL)
        is_first = esi_trial_step(ESI_TRIAL_EVENT_ALARM, rule).phase == ESI_TRIAL_ON_TRIAL;
    else if (judged.phase == ESI_TRIAL_CONTROL && judged.rule == rule)
        is_first =
            esi_trial_step(ESI_TRIAL_EVENT_CONTROL_ALARM, ESI_TRIAL_RULE_NONE).phase == ESI_TRIAL_CONTROL;
    if (is_first)
        esi_release_wake_handler();
}

void esi_trial_clear(void)
{
    esi_trial_step(ESI_TRIAL_EVENT_END, ESI_TRIAL_RULE_NONE);
    trial.canary = CANARY_NONE;
    trial.is_cancelled = false;
    trial.is_lenient = false;
    trial.killing_until_ns = 0;
}

/* ---- the command that runs ---- */

void esi_trial_set_canary(bool runs)
{
    trial.canary = runs ? CANARY_RUNS : CANARY_NONE;
}

bool esi_trial_spare_supervisor(void)
{
    enum canary before = CANARY_RUNS;
    atomic_compare_exchange_strong(&trial.canary, &before, CANARY_HAS_SPARED);
    return before != CANARY_NONE;
}

bool esi_trial_has_spared_supervisor(void)
{
    return trial.canary == CANARY_HAS_SPARED;
}

void esi_trial_set_cancelled(bool value)
{
    trial.is_cancelled = value;
}

bool esi_trial_is_cancelled(void)
{
    return trial.is_cancelled && esi_version_candidate;
}

void esi_trial_set_lenient(bool value)
{
    trial.is_lenient = value;
}

bool esi_trial_is_lenient(void)
{
    return trial.is_lenient;
}

void esi_trial_delay_giving_up(void)
{
    enum { RESTARTS_MS = 5000 };
    trial.killing_until_ns = (int64_t)esi_deadline_in_ms(RESTARTS_MS);
}

bool esi_trial_delays_giving_up(void)
{
    return (int64_t)esi_clock_now_ns() < trial.killing_until_ns;
}
