/* report.c - keeps a process from being named twice, or for what it expects. */
#include "observe/doctor/waiting/report.h"

bool esi_wait_report_has_named(const struct esi_wait_report *report, uint64_t id)
{
    for (size_t i = 0; i < report->named_count; i++)
        if (report->named[i] == id)
            return true;
    return false;
}

bool esi_wait_report_begin(struct esi_wait_report *report, const char *kind, enum esi_severity severity,
                           uint64_t id)
{
    if (severity == ESI_HEALTHY || esi_wait_report_has_named(report, id))
        return false;
    if (id && severity == ESI_TROUBLED && report->named_count < ESI_NAMED_MAX)
        report->named[report->named_count++] = id;
    if (esi_doctor_is_expected(id, kind))
        return false;
    if (severity == ESI_SUSPECT)
        return esi_finding_begin_note(report->finding, kind);
    return esi_finding_begin(report->finding, kind);
}

struct esi_suspect *esi_wait_report_suspect(const struct esi_wait_report *report, uint64_t id)
{
    for (size_t i = 0; i < report->sampling->suspect_count; i++)
        if (report->sampling->suspects[i].id == id)
            return &report->sampling->suspects[i];
    return NULL;
}

int64_t esi_wait_report_waiters(const struct esi_wait_report *report, uint64_t id)
{
    int64_t count = 0;
    for (size_t i = 0; i < report->graph.count; i++)
        if (report->graph.edges[i].end == id && esi_edge_is_waiter(&report->graph.edges[i]))
            count++;
    return count;
}

void esi_wait_report_name(struct esi_wait_report *report, uint64_t id)
{
    const struct esi_culprit *culprit = esi_finding_add_living(report->finding, id);
    esi_finding_print(report->finding, "%s", culprit->title);
    if (culprit->has_location)
        esi_finding_print_location(report->finding, culprit);
}
