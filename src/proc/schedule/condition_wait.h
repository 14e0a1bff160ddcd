/* proc/schedule/condition_wait.h - a wait for a condition variable or a semaphore delays no other process.
 *
 * The caller waits in libc, on a dedicated thread (affinity/dedicated.h) that has given its scheduler away. Past the
 * limit of those threads the wait is emulated: only the process waits, and others use its thread. Otherwise the waiters
 * would take all spare threads, and the process that ends their wait could not run. A wait under a further lock, in a
 * library that is not named, or in a callback of one that has thread state is never emulated. */
#ifndef PROC_SCHEDULE_CONDITION_WAIT_H
#define PROC_SCHEDULE_CONDITION_WAIT_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_condition_layer;

#endif
