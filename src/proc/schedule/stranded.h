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

/* Any thread. */
bool esi_worker_is_stranded(struct esi_worker *worker);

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
