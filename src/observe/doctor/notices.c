/* notices.c - keeps the notices in a fixed table, until they expire or their process exits. */
#include "observe/doctor/notices.h"

#include <engset/doctor.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "observe/doctor/crash_loops.h"
#include "platform/clock.h"
#include "proc/fault/crash_history.h"
#include "proc/node/hooks.h"
#include "proc/schedule/schedule.h"

enum { NOTICES_MAX = 64, TEXT_BYTES = 640 };

struct notice {
    uint64_t process, until_ns;
    const char *kind, *advice;
    int key;
    bool is_about_exit; /* of another process, so the line at which `process` waits means nothing */
    struct esi_crash
        crash; /* of that one, or all zero. A copy, since later crashes displace it in the history */
    char text[TEXT_BYTES];
};

/* Guards the table. No other lock is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct notice notices[NOTICES_MAX];

static bool notice_lasts(const struct notice *notice)
{
    return notice->process && esi_clock_now_ns() < notice->until_ns &&
           !esi_process_has_ended(notice->process);
}

/* Returns the slot of that notice, or else a free one, or NULL. */
static struct notice *notices_find_slot(const struct notice *notice)
{
    struct notice *unused = NULL;
    for (struct notice *slot = notices; slot < notices + NOTICES_MAX; slot++) {
        if (slot->process == notice->process && slot->key == notice->key &&
            strcmp(slot->kind, notice->kind) == 0)
            return slot;
        if (!unused && !notice_lasts(slot))
            unused = slot;
    }
    return unused;
}

static __attribute__((format(printf, 2, 0))) void notice_post(struct notice *notice, const char *format,
                                                              va_list arguments)
{
    (void)vsnprintf(notice->text, sizeof notice->text, format, arguments);
    esi_enter();
    pthread_mutex_lock(&lock);
    struct notice *slot = notices_find_slot(notice);
    if (slot)
        *slot = *notice;
    pthread_mutex_unlock(&lock);
    esi_leave();
}

void esi_doctor_notice(es_pid process, const char *kind, int key, int64_t lasts_ms, const char *advice,
                       const char *format, ...)
{
    struct notice notice = {.process = process.id,
                            .key = key,
                            .until_ns = esi_deadline_in_ms(lasts_ms),
                            .kind = kind,
                            .advice = advice};
    va_list arguments;
    va_start(arguments, format);
    notice_post(&notice, format, arguments);
    va_end(arguments);
}

void esi_doctor_notice_exit(es_pid exited, es_pid process, const char *kind, int key, int64_t lasts_ms,
                            const char *advice, const char *format, ...)
{
    struct notice notice = {.process = process.id,
                            .key = key,
                            .until_ns = esi_deadline_in_ms(lasts_ms),
                            .kind = kind,
                            .advice = advice,
                            .is_about_exit = true};
    esi_crash_history_find(exited, &notice.crash);
    va_list arguments;
    va_start(arguments, format);
    notice_post(&notice, format, arguments);
    va_end(arguments);
}

/* The process that has crashed stands first, and the dashboard shows its line. */
static void notice_report(struct esi_finding *finding, const struct notice *notice)
{
    const bool has_crash = notice->crash.id != 0;
    esi_finding_print(finding, "%s", notice->text);
    if (has_crash) {
        esi_finding_print(finding, " It has crashed");
        esi_finding_print_location(finding, esi_finding_add_crashed(finding, &notice->crash));
        esi_finding_print(finding, ".");
    }
    esi_finding_add_living(finding, notice->process);
    if (notice->is_about_exit)
        finding->culprits[finding->culprit_count - 1].has_location = false;
    esi_finding_end(finding, 1, notice->advice, has_crash ? "crashes" : "metrics", "");
}

/* A slow statement may be intended, so it is only a note. */
void esi_doctor_report_notices(struct esi_finding *finding)
{
    for (int i = 0; i < NOTICES_MAX; i++) {
        pthread_mutex_lock(&lock);
        const struct notice notice = notices[i];
        pthread_mutex_unlock(&lock);
        if (!notice_lasts(&notice) || esi_doctor_is_expected_by_any(notice.kind))
            continue;
        const bool is_note = strcmp(notice.kind, "slow_query") == 0;
        if (!(is_note ? esi_finding_begin_note : esi_finding_begin)(finding, notice.kind))
            continue;
        notice_report(finding, &notice);
    }
}

static void notices_clear(void)
{
    pthread_mutex_lock(&lock);
    for (int i = 0; i < NOTICES_MAX && notices[i].process; i++)
        notices[i].process = 0;
    pthread_mutex_unlock(&lock);
}

__attribute__((constructor(150))) static void notices_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = notices_clear};
    esi_node_hooks_add(&hooks);
}
