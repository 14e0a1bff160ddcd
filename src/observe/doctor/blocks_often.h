/* observe/doctor/blocks_often.h - names the functions whose calls often block a thread, and the cure. */
#ifndef OBSERVE_DOCTOR_BLOCKS_OFTEN_H
#define OBSERVE_DOCTOR_BLOCKS_OFTEN_H

#include "observe/doctor/finding.h"
#include "proc/schedule/blocked_calls.h"

/* `tally` has been open for `duration_ms`. It is sorted afterwards. */
void esi_doctor_report_blocks_often(struct esi_finding *finding, struct esi_blocked_tally *tally,
                                    int64_t duration_ms);

#endif
