/* proc/schedule/evict.h - terminates residents elsewhere when their thread is not available.
 *
 * That happens only past the limit of dedicated threads, where another process can occupy or strand the thread. None
 * of an evicted process's frames runs again. */
#ifndef PROC_SCHEDULE_EVICT_H
#define PROC_SCHEDULE_EVICT_H

#include "proc/schedule/worker.h"

/* Marks `worker` as stranded, and evicts the waiting residents that cannot be expected to outlast that: those with a
 * lasting reason. Call from: the watchdog. */
void esi_evict_from_stranded(struct esi_worker *worker);

/* Evicts the residents that wait for the busy thread of `worker` and have been killed. A pinned one stays, since its
 * resources may belong to that thread. So does one that may hold a lock or whose library should return, until the
 * thread `is_stuck`. Call from: the watchdog. */
void esi_evict_killed(struct esi_worker *worker, bool is_stuck);

/* Terminates `p`, which has lost its stranded thread and its reasons. On behalf of `p`. */
void esi_evict_finish(struct esi_process *p);

#endif
