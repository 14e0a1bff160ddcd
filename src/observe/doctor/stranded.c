/* stranded.c - reports all stranded processes as one finding. Each is still the current one of its thread.
 * docs/operations/doctor.md states the rule `stranded` for users. */
#include "observe/doctor/stranded.h"

#include "inspect/running.h"
#include "observe/doctor/held_thread.h"

/* Its registered name is free again, but its label stays. */
static void stranded_print(struct esi_finding *finding, uint64_t id)
{
    struct esi_identity process = {.id = id};
    struct esi_source_frame location;
    esi_label_get(id, process.label);
    const struct esi_culprit *culprit = esi_finding_add(
        finding, &process, esi_stranded_locate((es_pid){.id = id}, &location) ? &location : NULL);
    esi_finding_print(finding, " %s is", culprit->title);
    esi_finding_print_location(finding, culprit);
    esi_finding_print(finding, ".");
    esi_finding_print_bound(finding, id);
}

void esi_doctor_report_stranded(struct esi_finding *finding)
{
    uint64_t culprits[ESI_CULPRITS_MAX];
    size_t count = 0;
    struct esi_running running;
    for (int i = 0; (i = esi_running_next(i, &running)) >= 0; i++) {
        if (!running.id || esi_process_slot(running.id)->state != ES_STATE_STRANDED ||
            esi_doctor_is_expected(running.id, "stranded"))
            continue;
        if (count < ESI_CULPRITS_MAX)
            culprits[count] = running.id;
        count++;
    }
    if (!count || !esi_finding_begin(finding, "stranded"))
        return;
    if (count == 1)
        esi_finding_print(finding, "A process was told to exit, but could not be interrupted.");
    else
        esi_finding_print(finding, "%zu processes were told to exit, but could not be interrupted.", count);
    for (size_t i = 0; i < count && i < ESI_CULPRITS_MAX; i++)
        stranded_print(finding, culprits[i]);
    esi_finding_end(finding, count,
                    "It keeps its thread and its resources until its call returns (E0121). "
                    "Give the call a timeout, or use es_cooperate() or es_blocking().",
                    "log", "--level error");
}
