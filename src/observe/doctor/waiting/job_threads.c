/* job_threads.c - reports that the threads for one kind of blocking call are used up. */
#include "observe/doctor/waiting/checks.h"

void esi_job_threads_report(struct esi_wait_report *report, enum esi_job_kind kind, int64_t queued_before)
{
    static const struct {
        const char *purpose, *advice;
    } kinds[] = {
        [ESI_JOB_CALL] = {"es_blocking()", "A function keeps its thread after the deadline. Give it a "
                                           "timeout of its own, or raise .blocking_thread_limit."},
        [ESI_JOB_NAME] = {"name lookups", "Check the name servers."},
        [ESI_JOB_FILE] = {"files", "Check the disks and the network file systems."},
        [ESI_JOB_STREAM] = {"pipes and devices", "Check their other ends."},
    };
    struct esi_finding *finding = report->finding;
    const struct esi_job_usage usage = esi_job_usage_read(kind);
    const enum esi_severity severity =
        esi_decide_threads(queued_before, usage.queued, usage.longest_wait_ms, usage.shortest_run_ms);
    if (!esi_wait_report_begin(report, "pool", severity, usage.holder))
        return;
    esi_wait_report_name(report, usage.holder);
    esi_finding_print(finding, " has kept a thread for %.1f s, and all %d threads for %s are busy.",
                      (double)usage.longest_run_ms / 1000, usage.running, kinds[kind].purpose);
    finding->waiters = usage.queued;
    esi_finding_print(finding, " %d %s for one, the longest for %.1f s: ", usage.queued,
                      usage.queued == 1 ? "process waits" : "processes wait",
                      (double)usage.longest_wait_ms / 1000);
    esi_wait_report_name(report, usage.waiter);
    esi_finding_print(finding, ".");
    esi_finding_end(finding, 1, kinds[kind].advice, "inspect",
                    finding->culprits[esi_process_has_ended(usage.holder)].number);
}
