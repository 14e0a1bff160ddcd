/* observe/doctor/crash_leaks.h - the rule `crash_leak` of doctor. */
#ifndef OBSERVE_DOCTOR_CRASH_LEAKS_H
#define OBSERVE_DOCTOR_CRASH_LEAKS_H

#include "observe/doctor/finding.h"

void esi_doctor_report_crash_leaks(struct esi_finding *finding);

#endif
