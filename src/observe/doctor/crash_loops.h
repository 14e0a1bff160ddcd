/* observe/doctor/crash_loops.h - finds the crashes and restarts that repeat. */
#ifndef OBSERVE_DOCTOR_CRASH_LOOPS_H
#define OBSERVE_DOCTOR_CRASH_LOOPS_H

#include "observe/doctor/finding.h"

void esi_doctor_report_crash_loops(struct esi_finding *finding);

/* As esi_finding_add(), for a process that has crashed, with the site of its crash. */
struct esi_crash;
const struct esi_culprit *esi_finding_add_crashed(struct esi_finding *finding, const struct esi_crash *crash);

#endif
