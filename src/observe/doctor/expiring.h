/* observe/doctor/expiring.h - the rule for certificates that expire soon. */
#ifndef OBSERVE_DOCTOR_EXPIRING_H
#define OBSERVE_DOCTOR_EXPIRING_H

#include "observe/doctor/finding.h"

void esi_doctor_report_certificates(struct esi_finding *finding);

#endif
