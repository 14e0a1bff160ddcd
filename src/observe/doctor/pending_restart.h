/* observe/doctor/pending_restart.h - the rule for processes that still have the configuration of another version. */
#ifndef OBSERVE_DOCTOR_PENDING_RESTART_H
#define OBSERVE_DOCTOR_PENDING_RESTART_H

#include "observe/doctor/finding.h"

void esi_doctor_report_pending_restarts(struct esi_finding *finding);

#endif
