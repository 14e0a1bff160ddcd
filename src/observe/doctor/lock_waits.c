/* lock_waits.c - makes one finding for each dead lock, and one of the waiters that the watchdog has found for
 * each ended process. docs/operations/doctor.md states the rule `lock` for users. */
#include "observe/doctor/lock_waits.h"

#include <stdlib.h>
#include "inspect/running.h"
#include "observe/doctor/crash_loops.h"
#include "proc/fault/crash_history.h"
#include "proc/fault/left_locks.h"
#include "proc/fault/lock_wait.h"
#include "proc/fault/report.h"

static void lock_waits_report(struct esi_finding *finding, const struct esi_lock_wait *waits, size_t count)
{
    char bytes[768];
    struct esi_text end;
    if (esi_doctor_is_expected(waits->id, "lock") || !esi_finding_begin(finding, "lock"))
        return;
    esi_text_init(&end, bytes, sizeof bytes);
    esi_report_append_end(&end, waits);
    esi_finding_print(finding, "%zu %s for a lock that an exited process may have held: %s. %s", count,
                      count == 1 ? "process waits" : "processes wait", end.bytes,
                      esi_report_evidence_of(waits));
    for (size_t i = 0; i < count && i < ESI_CULPRITS_MAX; i++) {
        const struct esi_culprit *waiter = esi_finding_add_living(finding, waits[i].id);
        esi_finding_print(finding, " %s waits", waiter->title);
        esi_finding_print_location(finding, waiter);
        esi_finding_print(finding, ".");
    }
    esi_finding_end(finding, count, ESI_LOCK_WAIT_ADVICE ".", "log", "--level warning");
}

static void dead_lock_report(struct esi_finding *finding, const struct esi_left_lock *left)
{
    char bytes[sizeof *left];
    struct esi_text holder;
    if (!esi_finding_begin(finding, "lock"))
        return;
    esi_text_init(&holder, bytes, sizeof bytes);
    esi_report_append_left_lock(&holder, left);
    esi_finding_print(finding, "The node needs a restart: %lld %s crashed for a dead lock. Its holder, %s.",
                      (long long)left->crash_count, left->crash_count == 1 ? "process has" : "processes have",
                      holder.bytes);
    struct esi_crash crash;
    if (esi_crash_history_find((es_pid){.id = left->holder}, &crash)) {
        esi_finding_print(finding, " It has crashed");
        esi_finding_print_location(finding, esi_finding_add_crashed(finding, &crash));
        esi_finding_print(finding, ".");
    }
    esi_finding_end(finding, (size_t)left->crash_count,
                    "Only a restart of the program frees the lock. Unlock on every path, or use es_mutex.",
                    "log", "--level warning");
}

void esi_doctor_report_lock_waits(struct esi_finding *finding, struct esi_sampling *sampling)
{
    struct esi_left_lock left;
    for (size_t cursor = 0; esi_dead_lock_next(&cursor, &left);)
        dead_lock_report(finding, &left);

    size_t count; /* without memory it is 0, and the waiters are reported as blocked */
    struct esi_lock_wait *waits = esi_running_lock_waits(&count);
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < sampling->suspect_count; k++)
            if (sampling->suspects[k].id == waits[i].id)
                sampling->suspects[k].diagnosis = ESI_DIAGNOSIS_NONE;
    for (size_t i = 0, alike; i < count; i += alike) {
        alike = esi_lock_waits_alike(waits + i, count - i);
        lock_waits_report(finding, waits + i, alike);
    }
    free(waits);
}
