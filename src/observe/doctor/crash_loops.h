/* observe/doctor/crash_loops.h - finds the crashes and restarts that repeat. */
#ifndef OBSERVE_DOCTOR_CRASH_LOOPS_H
#define OBSERVE_DOCTOR_CRASH_LOOPS_H

#include "observe/doctor/finding.h"

void esi_doctor_report_crash_loops(struct esi_finding *finding);

#endif
