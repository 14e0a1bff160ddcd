/* overload.c - measures how long runnable processes wait for a scheduler, and finds the function that has them.
 *
 * Busy schedulers and long run queues alone are healthy: many short turns take little time. */
#include <sys/param.h>
#include "inspect/running.h"
#include "observe/doctor/waiting/checks.h"

enum { RUNNABLE_MIN = 4, SAMPLED_MAX = 128, ROUNDS = 4 };

/* Read without synchronisation. A process of low priority is meant to wait. */
__attribute__((noinline, no_sanitize("thread"))) static bool
process_is_runnable(const volatile struct esi_process *p)
{
    return p->state == ES_STATE_RUNNABLE && p->priority != ES_PRIORITY_LOW;
}

static int64_t runnable_count(int64_t max)
{
    int64_t count = 0;
    uint64_t cursor = 0;
    for (struct esi_process *p; count < max && (p = esi_table_next(&cursor));)
        if (process_is_runnable(p))
            count++;
    return count;
}

static void runners_sample(struct esi_overload_samples *samples)
{
    struct esi_running running;
    es_info info;
    for (int i = 0; (i = esi_running_next(i, &running)) >= 0; i++)
        if (es_process_info((es_pid){.id = running.id}, &info))
            samples->runners[samples->count++ % ESI_RUNNERS_MAX] =
                (struct esi_runner){running.id, info.function};
}

void esi_overload_sample(struct esi_overload_samples *samples)
{
    samples->has_kept_up = samples->has_kept_up || runnable_count(RUNNABLE_MIN) < RUNNABLE_MIN;
    if (!samples->has_kept_up)
        runners_sample(samples);
}

/* Returns a process of the function that was seen running most often, a living one if possible; 0: none. */
static uint64_t runners_busiest(const struct esi_overload_samples *samples)
{
    const size_t count = MIN(samples->count, ESI_RUNNERS_MAX);
    uint64_t busiest = 0;
    size_t best = 0;
    for (size_t i = 0; i < count; i++) {
        /* A sample counts twice, so that being alive only decides between equal counts. */
        size_t score = esi_process_has_ended(samples->runners[i].id) ? 0 : 1;
        for (size_t k = 0; k < count; k++)
            if (samples->runners[k].function == samples->runners[i].function)
                score += 2;
        if (score >= best) {
            best = score;
            busiest = samples->runners[i].id;
        }
    }
    return busiest;
}

/* Watches each `stride`th runnable process for ESI_TURN_DELAY_MS. */
static enum esi_severity overload_measure(struct esi_query *query, int64_t stride)
{
    struct {
        uint64_t id;
        int64_t reductions;
    } sampled[SAMPLED_MAX];
    int64_t count = 0, seen = 0, left = 0;
    uint64_t cursor = 0;
    for (struct esi_process *p; count < SAMPLED_MAX && (p = esi_table_next(&cursor));) {
        if (!process_is_runnable(p))
            continue;
        const bool is_chosen = seen % stride == 0;
        seen++;
        if (!is_chosen)
            continue;
        sampled[count].id = p->id;
        sampled[count].reductions = p->reductions;
        count++;
    }
    if (!esi_query_sleep(query, ESI_TURN_DELAY_MS))
        return ESI_HEALTHY;
    for (int64_t i = 0; i < count; i++) {
        struct esi_process *p = esi_process_slot(sampled[i].id);
        const bool is_runnable = esi_process_is(p, sampled[i].id) && process_is_runnable(p);
        if (is_runnable && p->reductions == sampled[i].reductions)
            left++;
    }
    return esi_decide_overload(count, left);
}

/* Another rule names a process that blocks or spins. */
static bool overload_is_explained(const struct esi_wait_report *report, uint64_t busiest)
{
    for (size_t i = 0; i < report->sampling->suspect_count; i++)
        if (esi_diagnosis_holds_thread(report->sampling->suspects[i].diagnosis))
            return true;
    return esi_doctor_is_expected(busiest, "spinning");
}

void esi_overload_report(struct esi_wait_report *report, struct esi_overload_samples *samples)
{
    struct esi_finding *finding = report->finding;
    if (samples->has_kept_up || !samples->count || esi_finding_is_skipped(finding, "overload") ||
        overload_is_explained(report, runners_busiest(samples)))
        return;
    const int64_t runnable = runnable_count(INT64_MAX);
    enum esi_severity severity = ESI_TROUBLED;
    for (int round = 0; round < ROUNDS && severity != ESI_HEALTHY; round++) {
        const enum esi_severity measured = overload_measure(finding->query, 1 + runnable / SAMPLED_MAX);
        severity = MIN(severity, measured);
    }
    runners_sample(samples);
    const uint64_t busiest = runners_busiest(samples);
    if (!esi_wait_report_begin(report, "overload", severity, busiest))
        return;
    esi_wait_report_name(report, busiest);
    finding->waiters = runnable;
    esi_finding_print(finding,
                      " and others with its function run most, and the schedulers cannot keep up. %lld "
                      "processes wait to run, some for more than %d ms.",
                      (long long)runnable, ESI_TURN_DELAY_MS);
    esi_finding_end(finding, 1, "Accept less work at a time, or give the node more processor time.",
                    "profile", "");
}
