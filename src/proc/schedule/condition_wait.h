/* proc/schedule/condition_wait.h - a wait for a condition variable or a semaphore delays no other process.
 *
 * The caller waits in libc, on a dedicated thread (affinity/dedicated.h) that has given its scheduler away. Past the
 * limit of those threads the wait is emulated: only the process waits, and others use its thread. Otherwise the waiters
 * would take all spare threads, and the process that ends their wait could not run. A wait under a further lock, in a
 * library that is not named, or in a callback of one that has thread state is never emulated.
 *
 * A real wait that could be emulated can also be killed: it ends as if by a timeout, which uses up no wake-up, and the
 * process exits in the emulation. */
#ifndef PROC_SCHEDULE_CONDITION_WAIT_H
#define PROC_SCHEDULE_CONDITION_WAIT_H

#include "proc/libc/registry.h"
#include "proc/schedule/worker.h"

extern const struct esi_layer esi_condition_layer;

/* The process of `worker` must exit. After a signal glibc repeats the system call, which reads the deadline again. A
 * libc that copied the deadline would leave the process to be stranded. Call from: the handler of the kill signal. */
static inline void esi_condition_wait_cut(struct esi_worker *worker)
{
    if (worker->use.awaited != ESI_AWAITED_KILLABLE_CONDITION)
        return;
    worker->use.awaited = ESI_AWAITED_KILLED_CONDITION;
    worker->wait_end = (struct timespec){0};
}

#endif
