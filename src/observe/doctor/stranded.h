/* observe/doctor/stranded.h - finds the processes that were told to end, and have kept their threads. */
#ifndef OBSERVE_DOCTOR_STRANDED_H
#define OBSERVE_DOCTOR_STRANDED_H

#include "observe/doctor/finding.h"

void esi_doctor_report_stranded(struct esi_finding *finding);

#endif
