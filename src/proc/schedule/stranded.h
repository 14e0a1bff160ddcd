/* proc/schedule/stranded.h - lets a stranded process end when its code comes back, and its thread serve again.
 *
 * For the others the process has ended when it was stranded (esi_worker_strand()). What is left of its end are its
 * destructors, its memory and its stack. So it becomes a doomed process that has lost its scheduler, and ends as
 * such a process does. */
#ifndef PROC_SCHEDULE_STRANDED_H
#define PROC_SCHEDULE_STRANDED_H

#include "proc/schedule/worker.h"

/* Afterwards `worker` has only lost its scheduler. Does not return if the node of `worker` stops or has stopped.
 * Call from: the stranded worker, in the runtime. */
void esi_stranded_come_back(struct esi_worker *worker);

/* The watchdog calls these three in this order, while `worker` is caught outside the runtime. The first needs
 * `pinned_lock`, and other processes learn of the exit of `p` between the last two. */
void esi_stranded_begin(struct esi_worker *worker);
void esi_stranded_let_continue(struct esi_worker *worker, const struct esi_process *p);
void esi_stranded_allow_interrupt(struct esi_worker *worker);

/* Sets how many of the stranded HTTP handlers are stuck: proc/fault/stuck.h. Call from: the watchdog. */
void esi_stranded_set_stuck_handlers(int count);

/* Returns the number of the other stranded HTTP handlers. Any thread, as the next. */
int esi_stranded_waiting_handlers(void);

static inline bool esi_worker_is_stranded(const struct esi_worker *worker)
{
    return worker->stranded_ns != 0;
}

/* Does `worker` run the code of a stranded process, other than a destructor? An unlock does not end that code. */
static inline bool esi_stranded_continues(const struct esi_worker *worker)
{
    return worker->continues_stranded;
}

/* May the kill signal end that code? acquire: pairs with esi_stranded_allow_interrupt(). Async-signal-safe. */
static inline bool esi_stranded_may_be_interrupted(const struct esi_worker *worker)
{
    return atomic_load_explicit(&worker->may_leave_stranded, memory_order_acquire);
}

/* True: `worker` is stranded, and stays so for ever. Call from: the thread that stops the node, after the
 * watchdog. */
bool esi_stranded_abandon(struct esi_worker *worker);

/* Between these calls no process comes back, so its stack and its fields stay. Call from: a process in the
 * runtime, or a thread outside the runtime. */
void esi_stranded_lock(void);
void esi_stranded_unlock(void);

/* The watchdog changes the resources of `p` until it has stranded it. It does not between these calls. */
void esi_stranded_lock_resources(const struct esi_process *p);
void esi_stranded_unlock_resources(const struct esi_process *p);

#endif
