/* timeouts.c - groups the last calls that have timed out by their servers. */
#include <inttypes.h>
#include <sys/param.h>
#include "inspect/process.h"
#include "observe/doctor/waiting/call_state.h"
#include "observe/doctor/waiting/checks.h"
#include "platform/clock.h"
#include "proc/call/timeout_history.h"

enum { PERIOD_MS = 10000, UNREAD_MIN = 3 };

struct tally {
    uint64_t server, caller; /* the last caller */
    int64_t count, recent, span_ms;
};

/* Does the server keep its calls for a later reply, as one with long polls does? The youngest call is the one that
 * most likely still waits. */
static bool server_defers(const struct esi_wait_report *report, uint64_t server)
{
    const struct esi_wait_edge *call = NULL;
    es_info info;
    if (esi_inspect_info((es_pid){.id = server}, &info) && info.messages >= UNREAD_MIN)
        return false;
    for (size_t i = 0; i < report->graph.count; i++) {
        const struct esi_wait_edge *edge = &report->graph.edges[i];
        if (edge->from == server && edge->kind == ESI_EDGE_POOL)
            return false;
        if (edge->to == server && edge->kind == ESI_EDGE_CALL && (!call || edge->age_ms < call->age_ms))
            call = edge;
    }
    return call && esi_call_state_read(call, report->deadline_ns) == ESI_CALL_DEFERRED;
}

static void tally_report(struct esi_wait_report *report, const struct tally *tally)
{
    struct esi_finding *finding = report->finding;
    const uint64_t end = tally->server ? esi_edges_end(&report->graph, tally->server) : tally->caller;
    const uint64_t culprit = end & ESI_KEY_RESOURCE ? tally->server : end;
    const struct esi_suspect *suspect = esi_wait_report_suspect(report, culprit);
    if (!culprit || (suspect && esi_diagnosis_holds_thread(suspect->diagnosis)))
        return;
    enum esi_severity severity = esi_decide_timeouts(tally->count, tally->recent, false);
    if (severity == ESI_TROUBLED)
        severity = esi_decide_timeouts(tally->count, tally->recent, server_defers(report, tally->server));
    if (!esi_wait_report_begin(report, "timeouts", severity, culprit))
        return;
    esi_wait_report_name(report, culprit);
    if (!tally->server) {
        esi_finding_print(finding, " calls another node, a service or an entity, which");
    } else if (culprit != tally->server) {
        esi_finding_print(finding, " delays ");
        esi_wait_report_name(report, tally->server);
        esi_finding_print(finding, ", which");
    }
    esi_finding_print(finding,
                      " does not reply in time: at least %" PRId64 " calls have timed out in %" PRId64 " s.",
                      tally->count, tally->span_ms / 1000 + 1);
    if (tally->server) {
        esi_finding_print_waiters(finding, esi_wait_report_waiters(report, culprit));
        esi_finding_print(finding, " The last caller was ");
        esi_wait_report_name(report, tally->caller);
        esi_finding_print(finding, ".");
        esi_finding_end(finding, 1,
                        "A server still handles a call that has timed out, so retries add to its load.",
                        "inspect", finding->culprits->number);
    } else {
        esi_finding_end(finding, 1, "The cause may be on another node.", "doctor", "--all");
    }
}

void esi_timeouts_report(struct esi_wait_report *report)
{
    struct esi_call_timeout timeouts[ESI_TIMEOUTS_KEPT];
    struct tally tallies[ESI_TIMEOUTS_KEPT] = {0};
    const size_t count = esi_timeout_history_read(timeouts);
    const int64_t now_ns = es_now_ns();
    for (const struct esi_call_timeout *timeout = timeouts; timeout < timeouts + count; timeout++) {
        const int64_t age_ms = (now_ns - timeout->at_ns) / (int64_t)ESI_NS_PER_MS;
        if (age_ms > MAX(PERIOD_MS, report->elapsed_ms) ||
            esi_doctor_is_expected(timeout->caller, "timeouts") ||
            esi_doctor_is_expected(timeout->server, "timeouts"))
            continue;
        struct tally *tally = tallies;
        while (tally->count && tally->server != timeout->server)
            tally++;
        if (!tally->count)
            *tally = (struct tally){.server = timeout->server, .caller = timeout->caller};
        tally->count++;
        if (age_ms <= report->elapsed_ms)
            tally->recent++;
        tally->span_ms = age_ms;
    }
    for (size_t i = 0; i < count && tallies[i].count; i++)
        tally_report(report, &tallies[i]);
}
