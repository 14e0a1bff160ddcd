/* waiting.c - takes the samples of the rules about waiting, and lets them report: causes before effects. */
#include "observe/doctor/waiting/waiting.h"

#include <stdlib.h>
#include "observe/doctor/kinds.h"
#include "observe/doctor/waiting/checks.h"
#include "observe/doctor/waiting/read_waits.h"

enum { SEARCH_MS = 500 };

struct waiting {
    struct esi_wait_report report;
    struct esi_peer_samples peers;
    struct esi_overload_samples overload;
    struct esi_error_samples errors;
    int64_t jobs_queued[ESI_JOB_KINDS];
};

static void *waiting_begin(const struct esi_finding *finding, int64_t duration_ms)
{
    (void)finding, (void)duration_ms;
    return calloc(1, sizeof(struct waiting));
}

static bool waiting_step(void *state, int step, int64_t elapsed_ms)
{
    struct waiting *waiting = state;
    waiting->report.elapsed_ms = elapsed_ms;
    esi_peers_sample(&waiting->peers, step);
    esi_overload_sample(&waiting->overload);
    esi_errors_sample(&waiting->errors, step);
    if (step > 0)
        return step < ESI_STEPS - 1 || esi_edges_read(&waiting->report.graph);
    for (enum esi_job_kind kind = 0; kind < ESI_JOB_KINDS; kind++)
        waiting->jobs_queued[kind] = esi_job_usage_read(kind).queued;
    return esi_edges_read(&waiting->report.before);
}

static void waiting_report(void *state, struct esi_finding *finding, struct esi_sampling *sampling)
{
    struct waiting *waiting = state;
    struct esi_wait_report *report = &waiting->report;
    report->finding = finding;
    report->sampling = sampling;
    esi_edges_resolve(&report->graph, &report->before, report->elapsed_ms);
    esi_peers_report(report, &waiting->peers);
    for (enum esi_job_kind kind = 0; kind < ESI_JOB_KINDS; kind++)
        esi_job_threads_report(report, kind, waiting->jobs_queued[kind]);
    report->deadline_ns = es_deadline_in_ms(SEARCH_MS);
    esi_queues_report(report);
    esi_overload_report(report, &waiting->overload);
    esi_backoffs_report(report);
    report->deadline_ns = es_deadline_in_ms(SEARCH_MS);
    esi_timeouts_report(report);
    esi_backlogs_report(report);
    esi_peers_report_unaccepted(report, &waiting->peers);
    esi_errors_report(report, &waiting->errors);
    esi_finding_examine(finding, ESI_KINDS_OF_WAITING);
}

static void waiting_end(void *state)
{
    struct waiting *waiting = state;
    free(waiting->report.before.edges);
    free(waiting->report.graph.edges);
    free(waiting);
}

const struct esi_rules esi_waiting_rules = {
    .begin = waiting_begin,
    .step = waiting_step,
    .report = waiting_report,
    .end = waiting_end,
    .counts_waiters = true,
};
