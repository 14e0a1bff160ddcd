/* proc/schedule/retire.h - takes a worker thread out of service, because it may own a lock for ever, or because its
 * priority cannot be restored.
 *
 * A recursive lock would let each later process on that thread into half-changed data. So the thread runs only
 * the processes that cannot go on elsewhere: those of es_pin(), and those that wait below foreign code. It
 * borrows a scheduler for each of their turns, and ends when none of them is left. */
#ifndef PROC_SCHEDULE_RETIRE_H
#define PROC_SCHEDULE_RETIRE_H

#include "proc/schedule/worker.h"

/* The thread of a driven node is the program's, and a simulated world has only one. */
static inline bool esi_threads_can_retire(void)
{
    return !esi_node.is_driven && !esi_node.is_sim;
}

/* From its next pick on `worker` retires (runnable.c). Call from: a worker, in the runtime. */
void esi_retire_begin(struct esi_worker *worker);

/* Waits while the watchdog gives the worker's scheduler to a spare or a new thread. If there is none, the worker
 * keeps it. Call from: any worker that holds a scheduler, in the runtime. */
void esi_worker_await_successor(struct esi_worker *worker);

/* A spare that is left over ends, unless a process must go on in its thread. Call from: that worker. */
void esi_retire_unless_needed(struct esi_worker *worker);

/* The following are for the retiring worker itself. */

/* Takes a process that must run on this thread; NULL: none waits. The worker holds a scheduler. */
struct esi_process *esi_retire_pick(struct esi_worker *worker);

/* Has the watchdog give the worker's scheduler to another thread. False: there is no thread for it, and the
 * worker must serve the scheduler for now. */
bool esi_retire_hand_over(struct esi_worker *worker);

/* Waits for a while without a scheduler. Afterwards the worker may hold one again, or be retired. */
void esi_retire_wait(struct esi_worker *worker);

#endif
