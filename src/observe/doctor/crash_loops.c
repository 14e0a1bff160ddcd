/* crash_loops.c - groups the last crashes and restarts of the node, and reports the groups that are loops.
 * docs/operations/doctor.md states the rule `crash_loop` for users. */
#include "observe/doctor/crash_loops.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include "observe/doctor/diagnose.h"
#include "platform/clock.h"
#include "proc/fault/crash_history.h"
#include "supervise/snapshot.h"

/* A supervisor that has ended counts for a while, since its successor has no restarts yet. */
enum { CHILDREN_NAMED_MAX = 3, ENDED_SUPERVISOR_MS = 2000 };

struct history {
    struct esi_crash crashes[ESI_CRASHES_KEPT];
    struct esi_restart_event restarts[ESI_RESTARTS_KEPT];
    size_t crash_count, restart_count;
    int64_t now_ns;
};

static int64_t history_age_ms(const struct history *history, int64_t at_ns)
{
    return (history->now_ns - at_ns) / (int64_t)ESI_NS_PER_MS;
}

/* Has `pid` ended as a supervisor that gave up? Then its child is the culprit. */
static bool history_has_supervisor(const struct history *history, es_pid pid)
{
    for (size_t i = 0; i < history->restart_count; i++)
        if (history->restarts[i].supervisor.id == pid.id)
            return true;
    return false;
}

const struct esi_culprit *esi_finding_add_crashed(struct esi_finding *finding, const struct esi_crash *crash)
{
    struct esi_identity process = {.id = crash->pid.id, .name = crash->name.w};
    memcpy(process.label, crash->label, sizeof process.label);
    struct esi_source_frame location = {.is_program = true};
    return esi_finding_add(finding, &process, esi_crash_locate(crash, &location.symbol) ? &location : NULL);
}

/* Reports the crashes that equal `crash`, if that is the newest of them. */
static void crash_report(struct esi_finding *finding, const struct history *history,
                         const struct esi_crash *crash)
{
    int64_t ages_ms[ESI_CRASHES_KEPT] = {0};
    size_t count = 0;
    for (const struct esi_crash *other = history->crashes; other < history->crashes + history->crash_count;
         other++) {
        if (other->function != crash->function || other->name.w != crash->name.w)
            continue;
        if (other < crash)
            return;
        ages_ms[count++] = history_age_ms(history, other->at_ns);
    }
    count = esi_crash_loop_length(ages_ms, count);
    if (!count || history_has_supervisor(history, crash->pid) ||
        esi_doctor_is_expected(crash->pid.id, "crash_loop") || !esi_finding_begin(finding, "crash_loop"))
        return;
    const struct esi_culprit *culprit = esi_finding_add_crashed(finding, crash);
    esi_finding_print(finding, "%s%s crashed at least %zu times in %" PRId64 " s, last", culprit->title,
                      crash->name.w ? " has" : " and others with its function have", count,
                      ages_ms[count - 1] / 1000 + 1);
    esi_finding_print_location(finding, culprit);
    esi_finding_print(finding, " with %s.", crash->reason);
    esi_finding_end(finding, 1, "A restart does not remove the cause.", "crashes", "");
}

static bool restart_follows_crash(const struct history *history, const struct esi_restart_event *restart)
{
    for (const struct esi_crash *crash = history->crashes; crash < history->crashes + history->crash_count;
         crash++) {
        const bool is_failed_start = !restart->pid.id && crash->parent.id == restart->supervisor.id;
        if (is_failed_start || crash->pid.id == restart->pid.id || crash->parent.id == restart->pid.id)
            return true;
    }
    return history_has_supervisor(history, restart->pid);
}

/* Returns how often the child has ended without a crash in a loop whose newest restart is `restart`, or 0. */
static size_t restart_loop_length(const struct history *history, const struct esi_restart_event *restart,
                                  int64_t *age_ms)
{
    int64_t ages_ms[ESI_RESTARTS_KEPT] = {0};
    size_t count = 0;
    for (const struct esi_restart_event *other = history->restarts;
         other < history->restarts + history->restart_count; other++) {
        if (other->supervisor.id != restart->supervisor.id || other->child != restart->child)
            continue;
        if (other < restart)
            return 0;
        ages_ms[count++] = history_age_ms(history, other->at_ns);
    }
    count = esi_crash_loop_length(ages_ms, count);
    if (!count || restart_follows_crash(history, restart) ||
        esi_doctor_is_expected(restart->pid.id, "crash_loop"))
        return 0;
    *age_ms = ages_ms[count - 1];
    return count;
}

/* Reports the children of a supervisor that return or are killed in a loop, if `restart` is its newest. */
static void restart_report(struct esi_finding *finding, const struct history *history,
                           const struct esi_restart_event *restart)
{
    struct esi_sup_snapshot supervisor;
    size_t loops = 0;
    if (!esi_sup_read(restart->supervisor, &supervisor) &&
        history_age_ms(history, restart->at_ns) > ENDED_SUPERVISOR_MS)
        return;
    for (const struct esi_restart_event *other = history->restarts;
         other < history->restarts + history->restart_count; other++) {
        int64_t age_ms;
        if (other->supervisor.id != restart->supervisor.id)
            continue;
        if (other < restart)
            return;
        const size_t count = restart_loop_length(history, other, &age_ms);
        if (!count)
            continue;
        loops++;
        if (loops > CHILDREN_NAMED_MAX)
            continue;
        if (loops == 1) {
            if (!esi_finding_begin(finding, "crash_loop"))
                return;
            esi_finding_print(finding, "Supervisor %s keeps restarting",
                              esi_finding_add_living(finding, restart->supervisor.id)->title);
        }
        esi_finding_print(finding, "%s %s (%zu times in %" PRId64 " s)", loops > 1 ? "," : "",
                          other->id.w ? es_atom_text(other->id) : "a child", count, age_ms / 1000 + 1);
    }
    if (!loops)
        return;
    if (loops > CHILDREN_NAMED_MAX)
        esi_finding_print(finding, " and %zu more", loops - CHILDREN_NAMED_MAX);
    esi_finding_print(finding, ".");
    esi_finding_end(finding, 1, "A child that stops or is killed leaves no crash report.", "tree", "");
}

void esi_doctor_report_crash_loops(struct esi_finding *finding)
{
    struct history *history = malloc(sizeof *history);
    if (!history) {
        esi_query_fail(finding->query, "the node has no memory for the list of crashes");
        return;
    }
    int64_t total;
    /* In this order, the crash that has caused a restart is read, too. */
    history->restart_count = esi_restart_history_read(history->restarts, &total);
    history->crash_count = esi_crash_history_read(history->crashes, &total);
    history->now_ns = es_now_ns();
    for (size_t i = 0; i < history->crash_count; i++)
        crash_report(finding, history, &history->crashes[i]);
    for (size_t i = 0; i < history->restart_count; i++)
        restart_report(finding, history, &history->restarts[i]);
    free(history);
}
