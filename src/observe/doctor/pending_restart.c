/* pending_restart.c - names each child and field that an upgrade could not apply. These are notes, so that a script
 * which runs doctor after an upgrade keeps its status. */
#include "observe/doctor/pending_restart.h"

#include "upgrade/plan/started.h"

enum { PENDING_MAX = 50 };

void esi_doctor_report_pending_restarts(struct esi_finding *finding)
{
    struct esi_pending_restart pending[PENDING_MAX];
    int64_t omitted;
    const size_t count = esi_pending_restarts(pending, PENDING_MAX, &omitted);
    for (size_t i = 0; i < count; i++) {
        const struct esi_started *first = &pending[i].first;
        if (esi_doctor_is_expected(first->pid.id, "pending_restart") ||
            !esi_finding_begin_note(finding, "pending_restart"))
            continue;
        const struct esi_culprit *culprit = esi_finding_add_living(finding, first->pid.id);
        esi_finding_print(finding, "%s needs a restart: %s still has the .%s of version %s.", first->subject,
                          culprit->title, pending[i].field, es_atom_text(first->version));
        esi_finding_end(finding, (size_t)pending[i].count,
                        "Restart it, or pass --restart-children to the next upgrade.", "tree", "");
    }
}
