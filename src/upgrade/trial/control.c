/* control.c - tests the known good version after a fallback, and withdraws the refusal if it fails too. */
#include "upgrade/trial/control.h"

#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "platform/clock.h"
#include "proc/schedule/active_time.h"
#include "upgrade/release/attempts_io.h"
#include "upgrade/release/notes.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"
#include "upgrade/trial/hang.h"
#include "upgrade/trial/health.h"
#include "upgrade/trial/kinds.h"
#include "upgrade/trial/promotion.h"
#include "upgrade/trial/scores.h"

/* An updater that retries a bad version during each outage must come to an end. */
enum { WITHDRAWALS_MAX = 2 };

#define CONTROL_NS (60 * (int64_t)ESI_NS_PER_S)

static struct {
    struct esi_refusal refusal; /* that is in question; its version "": none */
    int64_t end_ns, poll_ns;
} control;

/* A supervisor also gives up over children that time out, or cannot start. */
static double control_rise_without_kind(const struct esi_version *bad, enum esi_trial_rule rule)
{
    struct esi_crashes new = esi_score_of(bad, ESI_SCORE_WITHOUT_KIND);
    struct esi_crashes old = esi_score_of_baseline(ESI_SCORE_WITHOUT_KIND);
    if (rule == ESI_TRIAL_RULE_INTENSITY) {
        const _Atomic int64_t *counts = bad->scores.counts, *usual = esi_baseline.scores.counts;
        new.count += counts[ESI_SCORE_TIMEOUTS] + counts[ESI_SCORE_FAILED_RESTARTS];
        old.count += usual[ESI_SCORE_TIMEOUTS] + usual[ESI_SCORE_FAILED_RESTARTS];
    }
    return esi_verdict_rise(new, old);
}

enum esi_trial_rule esi_control_choose_rule(const struct esi_version *bad, enum esi_trial_rule broken)
{
    if (broken == ESI_TRIAL_RULE_KIND)
        esi_kinds_take_verdict_as_cause();
    if (broken != ESI_TRIAL_RULE_CRASHES && broken != ESI_TRIAL_RULE_INTENSITY)
        return broken;
    return esi_kinds_find_cause(bad, control_rise_without_kind(bad, broken)) ? ESI_TRIAL_RULE_KIND : broken;
}

void esi_control_begin(const struct esi_version *refused)
{
    const struct esi_trial_state state = esi_trial_state();
    esi_assert(esi_phase_is_control(state.phase));
    if (esi_attempts_read(ESI_ATTEMPT_WITHDRAWAL, refused->name) >= WITHDRAWALS_MAX)
        return;
    control.poll_ns = 0;
    control.end_ns = esi_active_now_ns() + CONTROL_NS;
    if (state.rule == ESI_TRIAL_RULE_HANG) /* one that begins in that minute shows only later */
        control.end_ns += esi_promotion_hang_ns();
    snprintf(control.refusal.version, sizeof control.refusal.version, "%s", refused->name);
    snprintf(control.refusal.reason, sizeof control.refusal.reason, "%s",
             esi_record_refusal(&esi_release_record, refused->name));
}

void esi_control_clear(void)
{
    *control.refusal.version = '\0';
}

/* The withdrawal is counted first, so that no kill allows a third one. */
static void control_withdraw(void)
{
    const char *version = control.refusal.version;
    const char *reason = esi_record_refusal(&esi_release_record, version);
    if (!reason || strcmp(reason, control.refusal.reason) != 0) /* a command has retried it meanwhile */
        return;
    if (!esi_attempts_add(ESI_ATTEMPT_WITHDRAWAL, version, 1))
        return;
    esi_record_forget(&esi_release_record, version);
    if (esi_release_save() != ES_OK)
        es_log(ES_LOG_WARNING, "release: version %s is refused again at the next start: %s", version,
               es_last_detail());
    esi_release_note_set(
        ESI_NOTE_WITHDRAWN,
        "the refusal of version %s is withdrawn: the known good version %s has failed in "
        "the same way, as in an outage or with an old bug. Upgrade again when that has ended",
        version, esi_version_current->name);
}

/* The other rules count events, and need no polling. */
static void control_poll(enum esi_trial_rule rule)
{
    if (rule == ESI_TRIAL_RULE_HEALTH)
        esi_health_poll();
    if (rule == ESI_TRIAL_RULE_HANG) {
        esi_hang_scan();
        esi_hang_check(esi_promotion_hang_ns());
    }
}

/* A supervisor that is about to give up fails a control of any rule. For a kind, that alone withdraws nothing. */
static bool control_acquits(struct esi_trial_state state)
{
    if (state.rule == ESI_TRIAL_RULE_KIND)
        return esi_kinds_has_had_cause(esi_version_current);
    return state.phase == ESI_TRIAL_CONTROL_FAILED;
}

void esi_control_settle(void)
{
    const struct esi_trial_state state = esi_trial_state();
    if (!esi_phase_is_control(state.phase))
        return;
    if (*control.refusal.version) {
        if (control_acquits(state))
            control_withdraw();
        else if (state.phase == ESI_TRIAL_CONTROL && esi_active_now_ns() < control.end_ns)
            return;
    }
    esi_health_reset();
    esi_control_clear();
    esi_trial_step(ESI_TRIAL_EVENT_END, ESI_TRIAL_RULE_NONE);
}

int64_t esi_control_check(void)
{
    esi_control_settle();
    const struct esi_trial_state state = esi_trial_state();
    if (!esi_phase_is_control(state.phase))
        return ES_INFINITY;
    const int64_t period_ms = esi_promotion_period_ms();
    if (es_now_ns() >= control.poll_ns) {
        control.poll_ns = es_deadline_in_ms(period_ms);
        control_poll(state.rule);
    }
    esi_active_watch(period_ms);
    return period_ms;
}
