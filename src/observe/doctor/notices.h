/* observe/doctor/notices.h - the findings that Engset's other libraries post with esi_doctor_notice(). */
#ifndef OBSERVE_DOCTOR_NOTICES_H
#define OBSERVE_DOCTOR_NOTICES_H

#include "observe/doctor/finding.h"

void esi_doctor_report_notices(struct esi_finding *finding);

#endif
