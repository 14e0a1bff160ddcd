/* control.c - tests the known good version after a fallback, and withdraws the refusal if it fails too. */
#include "upgrade/trial/control.h"

#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include "platform/clock.h"
#include "proc/schedule/active_time.h"
#include "upgrade/release/attempts_io.h"
#include "upgrade/release/notes.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"
#include "upgrade/trial/hang.h"
#include "upgrade/trial/health.h"
#include "upgrade/trial/promotion.h"

/* An updater that retries a bad version during each outage must come to an end. */
enum { WITHDRAWALS_MAX = 2 };

#define CONTROL_NS (60 * (int64_t)ESI_NS_PER_S)

static struct {
    const struct esi_version *good; /* NULL: there is no control */
    enum esi_alarm rule;
    int64_t end_ns, poll_ns;
    struct esi_refusal refusal;
} control;

void esi_control_begin(const char *refused, enum esi_alarm rule)
{
    if (esi_attempts_read(ESI_ATTEMPT_WITHDRAWAL, refused) >= WITHDRAWALS_MAX)
        return;
    control.good = esi_version_current;
    control.rule = rule;
    control.poll_ns = 0;
    control.end_ns = esi_active_now_ns() + CONTROL_NS;
    if (rule == ESI_ALARM_HANG) /* one that begins in that minute shows only later */
        control.end_ns += esi_promotion_hang_ns();
    snprintf(control.refusal.version, sizeof control.refusal.version, "%s", refused);
    snprintf(control.refusal.reason, sizeof control.refusal.reason, "%s",
             esi_record_refusal(&esi_release_record, refused));
}

void esi_control_clear(void)
{
    control.good = NULL;
    esi_release_set_control(ESI_ALARM_NONE);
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
    esi_release_note_set(ESI_NOTE_WITHDRAWN,
                         "the refusal of version %s is withdrawn: the known good version %s has failed in "
                         "the same way, as in an outage. Upgrade again when that has ended",
                         version, control.good->name);
}

/* The other rules count events, and need no polling. */
static void control_poll(void)
{
    if (control.rule == ESI_ALARM_HEALTH)
        esi_health_poll();
    if (control.rule == ESI_ALARM_HANG) {
        esi_hang_scan();
        esi_hang_check(esi_promotion_hang_ns());
    }
}

static bool control_is_over(void)
{
    if (esi_version_current != control.good || esi_release_is_on_trial())
        return true;
    return esi_release_has_failed_control() || esi_active_now_ns() >= control.end_ns;
}

int64_t esi_control_check(void)
{
    if (!control.good) {
        esi_control_clear(); /* a fallback may have ended without a refusal */
        return ES_INFINITY;
    }
    if (control_is_over()) {
        if (esi_release_has_failed_control())
            control_withdraw();
        esi_health_reset();
        esi_control_clear();
        return ES_INFINITY;
    }
    const int64_t period_ms = esi_promotion_period_ms();
    if (es_now_ns() >= control.poll_ns) {
        control.poll_ns = es_deadline_in_ms(period_ms);
        control_poll();
    }
    esi_active_watch(period_ms);
    return period_ms;
}
