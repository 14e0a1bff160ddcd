/* service_health.c - reports all that is wrong with a service as one finding.
 * docs/operations/doctor.md states the rule `service` for users. */
#include "observe/doctor/service_health.h"

#include <inttypes.h>
#include <stdlib.h>
#include "observe/service_status.h"

/* A failover and a start may take so long. */
enum { FAILOVER_LEASES = 2, START_MS = 5000, RECENT_EVICTION_MS = 300000 };

static void service_print_unheld(struct esi_finding *finding, const struct esi_service_report *report)
{
    if (report->has_entities)
        esi_finding_print(finding, " %" PRId64 " of its %" PRId64 " shards have", report->unheld,
                          report->shards);
    else
        esi_finding_print(finding, " It has");
    esi_finding_print(finding, " had no holder for %.1f s.", (double)report->unheld_ms / 1000);
}

static void service_print_votes(struct esi_finding *finding, const struct esi_service_report *report)
{
    esi_finding_print(finding, " It has no %s of votes: %d of %d, and it needs %d",
                      report->votes < report->majority ? "majority" : "reserve", report->votes,
                      report->node_count, report->majority);
    for (int i = 0, missing = 0; i < report->node_count; i++)
        if (!report->nodes[i].is_voter)
            esi_finding_print(finding, "%s %s", missing++ ? "," : ". No vote comes from",
                              es_atom_text(report->nodes[i].node));
    esi_finding_print(finding, ".");
}

static int service_count_recent_evictions(const struct esi_service_report *report)
{
    int count = 0;
    while (count < report->evicted_count && report->evicted[count].age_ms < RECENT_EVICTION_MS)
        count++;
    return count;
}

static void service_print_members(struct esi_finding *finding, const struct esi_service_report *report)
{
    esi_finding_print(finding, " Of its %d members, %d are in contact and have a lease.", report->node_count,
                      report->votes);
    for (int i = 0; i < report->node_count; i++)
        if (!report->nodes[i].is_voter)
            esi_finding_print(finding, " %s is %s.", es_atom_text(report->nodes[i].node),
                              es_atom_text(report->nodes[i].state));
    for (int i = 0; i < service_count_recent_evictions(report); i++)
        esi_finding_print(finding, " %s was evicted %.0f s ago.", es_atom_text(report->evicted[i].node),
                          (double)report->evicted[i].age_ms / 1000);
}

static void service_report(struct esi_finding *finding, const struct esi_service_report *report)
{
    const bool lacks_holder = report->unheld > 0 && report->unheld_ms >= FAILOVER_LEASES * report->lease_ms;
    const bool lacks_votes = !report->is_client && !report->is_elastic && report->node_count > 1 &&
                             report->votes <= report->majority;
    const bool has_evicted = service_count_recent_evictions(report) > 0;
    const bool hangs = report->starting_ms >= START_MS;
    if (!(lacks_holder || lacks_votes || has_evicted || hangs || report->problem[0]) ||
        !esi_finding_begin(finding, "service"))
        return;
    esi_finding_add_living(finding, report->pid.id);
    esi_finding_print(finding, "The service %s %s.", report->name,
                      lacks_holder || hangs || report->is_store_failing ? "is not available" : "is at risk");
    if (report->unheld > 0)
        service_print_unheld(finding, report);
    if (lacks_votes)
        service_print_votes(finding, report);
    if (report->is_elastic)
        service_print_members(finding, report);
    if (hangs)
        esi_finding_print(finding, " Its copy has been in its init for %.1f s.",
                          (double)report->starting_ms / 1000);
    if (report->problem[0])
        esi_finding_print(finding, " Its problem: %s.", report->problem);

    if (hangs)
        esi_finding_end(finding, 1,
                        "With .start_timeout_ms such a copy is killed, and another node takes over.", "ps",
                        "");
    else if (!report->has_answered)
        esi_finding_end(finding, 1, "See what its process waits for.", "inspect",
                        finding->culprits[0].number);
    else if (lacks_votes && report->votes < report->node_count)
        esi_finding_end(finding, 1, "Do not stop any more nodes. Start or connect those that do not vote.",
                        "nodes", "");
    else if (lacks_votes)
        esi_finding_end(finding, 1, "A service needs three nodes to survive the loss of one.", "services",
                        "");
    else
        esi_finding_end(finding, 1, "Read the logs of its nodes.", "log", "--level warning");
}

void esi_doctor_report_services(struct esi_finding *finding)
{
    if (esi_finding_is_skipped(finding, "service") || esi_doctor_is_expected_by_any("service"))
        return;
    struct esi_service_reports *reports = esi_service_reports_new(finding->query, es_nil());
    if (!reports)
        return;
    for (size_t i = 0; i < reports->count; i++)
        service_report(finding, &reports->all[i]);
    free(reports);
}
