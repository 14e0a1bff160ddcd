/* observe/doctor/dedicated_threads.h - counts the dedicated threads by reason and function. */
#ifndef OBSERVE_DOCTOR_DEDICATED_THREADS_H
#define OBSERVE_DOCTOR_DEDICATED_THREADS_H

#include "observe/doctor/finding.h"

/* Writes a note for each large group. Near the limit these are findings. */
void esi_doctor_report_dedicated_threads(struct esi_finding *finding);

#endif
