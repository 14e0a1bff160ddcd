/* proc/schedule/route.h - brings each process to a thread on which it may run (affinity/affinity.h).
 *
 * Residents wait in the ordinary run queues. The worker that picks one passes its scheduler to the resident's thread.
 * That thread keeps the scheduler, and polls and picks as usual, until it picks another process. So a resident that
 * is alone on its scheduler waits without a switch of threads. */
#ifndef PROC_SCHEDULE_ROUTE_H
#define PROC_SCHEDULE_ROUTE_H

#include "proc/schedule/worker.h"

/* The slow path of the next function. */
bool esi_route_elsewhere(struct esi_worker *worker, struct esi_process *p);

/* `worker` has picked `p`. True: another thread runs it, and `worker` may have no scheduler now. */
static inline bool esi_route(struct esi_worker *worker, struct esi_process *p)
{
    if (__builtin_expect(
            !p->affinity && !esi_worker_has_residents(worker) && !esi_worker_is_dedicated(worker), 1))
        return false;
    return esi_route_elsewhere(worker, p);
}

/* A retiring worker without residents gives its scheduler to another thread. False: there is none, and it must serve
 * the scheduler for now. Call from: that worker, between two processes. */
bool esi_route_leave_scheduler(struct esi_worker *worker);

/* The calling process is about to block its thread, and continues without a scheduler. False: no thread can take
 * that over. In the runtime. */
bool esi_route_before_blocking(struct esi_worker *worker);

/* Would `self` be free to change its thread if it waited now? The process itself, in the runtime. */
bool esi_route_may_migrate(struct esi_process *self);

/* Moves `self`, which is about to block, off a thread that it shares with residents. Those could not run meanwhile,
 * and one of them may be what it waits for. Below the limit of dedicated threads there is nothing to do. False: it
 * cannot migrate, or no thread is left. The process itself, in the runtime. */
bool esi_route_leave_shared_thread(struct esi_process *self);

#endif
