/* proc/schedule/retire.h - takes a worker thread out of service, because an exiting process has abandoned a lock or
 * a library's state in it.
 *
 * A recursive lock would let each later process on that thread into half-changed data. So the thread runs only its
 * residents (route.h), and exits after the last of them (idle_workers.h). */
#ifndef PROC_SCHEDULE_RETIRE_H
#define PROC_SCHEDULE_RETIRE_H

#include "proc/affinity/affinity.h"
#include "proc/schedule/worker.h"

/* Retires the calling worker. `self` stays on it until it has exited, since its destructors may need the lock. A node
 * with a single thread cannot do this. In the runtime. */
static inline void esi_retire_with(struct esi_worker *worker, struct esi_process *self)
{
    if (esi_node_has_one_thread())
        return;
    esi_affinity_acquire(self, ESI_AFFINITY_EXITING);
    atomic_store_explicit(&worker->is_retiring, true, memory_order_relaxed);
}

#endif
