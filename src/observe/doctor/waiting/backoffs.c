/* backoffs.c - finds the children that are down until a long back-off ends. */
#include <stdlib.h>
#include "observe/doctor/waiting/checks.h"
#include "proc/fault/crash_history.h"
#include "supervise/snapshot.h"

struct history {
    struct esi_crash crashes[ESI_CRASHES_KEPT];
    size_t crash_count;
};

/* The children of one supervisor that wait for a restart. */
struct down {
    es_pid supervisor;
    size_t count;
    struct esi_child_snapshot longest;
};

static bool down_visit(const struct esi_child_snapshot *child, void *context)
{
    struct down *down = context;
    if (child->state != ESI_CHILD_RESTARTING)
        return true;
    down->count++;
    if (child->summary.backoff_ms > down->longest.summary.backoff_ms)
        down->longest = *child;
    return true;
}

static const struct esi_crash *history_find_crash(const struct history *history, uint64_t id)
{
    for (size_t i = 0; i < history->crash_count; i++)
        if (history->crashes[i].pid.id == id)
            return &history->crashes[i];
    return NULL;
}

static void down_report(struct esi_wait_report *report, const struct history *history,
                        const struct down *down)
{
    struct esi_finding *finding = report->finding;
    const struct esi_identity child = {.id = down->longest.last_pid.id, .name = down->longest.id.w};
    const int64_t backoff_ms = down->longest.summary.backoff_ms;
    if (!esi_wait_report_begin(report, "backoff", esi_decide_backoff(backoff_ms), child.id))
        return;
    const struct esi_crash *crash = history_find_crash(history, child.id);
    struct esi_source_frame location = {.is_program = true};
    const bool has_location = crash && esi_crash_locate(crash, &location.symbol);
    const struct esi_culprit *culprit = esi_finding_add(finding, &child, has_location ? &location : NULL);
    esi_finding_print(finding, "%s is down, in a back-off of %.1f s under the supervisor %s.",
                      child.name ? culprit->name : "A child", (double)backoff_ms / 1000,
                      esi_finding_add_living(finding, down->supervisor.id)->title);
    if (crash) {
        esi_finding_print(finding, " It has crashed");
        esi_finding_print_location(finding, culprit);
        esi_finding_print(finding, " with %s.", crash->reason);
    }
    if (down->count > 1)
        esi_finding_print(finding, " %zu of its children wait for a restart.", down->count);
    esi_finding_end(finding, down->count,
                    "Calls to it fail until its restart. Remove the cause of its exit, or shorten .backoff.",
                    crash ? "crashes" : "tree", "");
}

void esi_backoffs_report(struct esi_wait_report *report)
{
    struct history *history = malloc(sizeof *history);
    if (!history) {
        esi_query_fail(report->finding->query, "the node has no memory for the list of crashes");
        return;
    }
    int64_t total;
    history->crash_count = esi_crash_history_read(history->crashes, &total);
    uint64_t cursor = 0;
    for (struct esi_process *p; (p = esi_table_next(&cursor));) {
        struct esi_sup_snapshot supervisor;
        if (!(p->flags & ESI_FLAG_DECIDES) || !esi_sup_read(esi_process_pid(p), &supervisor) ||
            !supervisor.restarting)
            continue;
        struct down down = {.supervisor = esi_process_pid(p)};
        esi_sup_read_children(down.supervisor, down_visit, &down);
        down_report(report, history, &down);
    }
    free(history);
}
