/* proc/schedule/steal.h - takes processes from other schedulers, as far as placement.h allows it. */
#ifndef PROC_SCHEDULE_STEAL_H
#define PROC_SCHEDULE_STEAL_H

#include "proc/schedule/worker.h"

/* Returns the first stolen process, and queues the others on `s`. NULL: there is none to steal. The holder. */
struct esi_process *esi_steal(struct esi_scheduler *s);

/* As esi_steal(), before the worker sleeps. If the scheduler lives on the processes of one that shares, it tries
 * for about as long as a wake-up takes, or until it has work of its own. */
struct esi_process *esi_steal_patiently(struct esi_worker *w, uint64_t now_ns);

#endif
