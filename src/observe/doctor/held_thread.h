/* observe/doctor/held_thread.h - explains why a process holds a thread, and who waits for that thread. */
#ifndef OBSERVE_DOCTOR_HELD_THREAD_H
#define OBSERVE_DOCTOR_HELD_THREAD_H

#include "observe/doctor/finding.h"
#include "proc/schedule/blocked_calls.h"

/* Appends why the library that es_cooperate() names blocks in `call`, and returns the advice. NULL: there is no
 * such library. */
const char *esi_finding_print_cause(struct esi_finding *finding, const struct esi_blocked_call *call);

/* The same for the call in which the process `id` is blocked now. */
const char *esi_finding_print_cause_of(struct esi_finding *finding, uint64_t id);

/* Appends the processes that are ready, but can run only in the thread that the process `id` holds. False:
 * there is none. */
bool esi_finding_print_bound(struct esi_finding *finding, uint64_t id);

#endif
