/* proc/schedule/blocking_section.h - ES_BLOCKING: a process keeps its thread, and gives its scheduler away.
 *
 * The process is pinned while it is in the section. Its worker is left as after a hand-over by the watchdog, so
 * the next call of the runtime borrows a scheduler. The worker is reserved meanwhile: it runs only processes that
 * are pinned to it, and returns the scheduler after each of their turns. */
#ifndef PROC_SCHEDULE_BLOCKING_SECTION_H
#define PROC_SCHEDULE_BLOCKING_SECTION_H

#include "proc/schedule/worker.h"

/* Is a process of `worker` in a section? relaxed: a reserved worker checks again before it runs a process. */
static inline bool esi_worker_is_reserved(const struct esi_worker *worker)
{
    return atomic_load_explicit(&worker->section_count, memory_order_relaxed) > 0;
}

/* The section of `p`, if it is in one, no longer reserves its worker. On behalf of `p`, which is still pinned. */
static inline void esi_section_forget(struct esi_process *p)
{
    if (p->is_in_section)
        atomic_fetch_sub_explicit(&p->last_worker->section_count, 1, memory_order_relaxed);
    p->is_in_section = false;
}

/* Gives the scheduler of `worker` to another thread. False: there is none for it. Call from: the worker, in the
 * runtime. */
bool esi_section_give_scheduler(struct esi_worker *worker);

/* `self`, which is in a section, has left it, also if it has given up its frames (runnable.c). In the runtime. */
void esi_section_leave(struct esi_process *self);

#endif
