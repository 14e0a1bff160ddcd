/* observe/doctor/lock_waits.h - reports the dead locks, and the processes that wait for a lock which an ended
 * process may have held. */
#ifndef OBSERVE_DOCTOR_LOCK_WAITS_H
#define OBSERVE_DOCTOR_LOCK_WAITS_H

#include "observe/doctor/finding.h"
#include "observe/doctor/sample.h"

/* Also clears the diagnoses of the waiters in `sampling`, so that each is named once. */
void esi_doctor_report_lock_waits(struct esi_finding *finding, struct esi_sampling *sampling);

#endif
