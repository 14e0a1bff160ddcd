/* proc/process/root.h - marks the supervisors at the top of the library's own processes. No process starts
 * such a one again, so a simulated world injects no fault into it, as into the first process of the
 * program. */
#ifndef PROC_PROCESS_ROOT_H
#define PROC_PROCESS_ROOT_H

#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

enum { ESI_ORIGIN_ROOT = 128 }; /* a bit of esi_process.origin */

/* Marks the calling process. relaxed: only the process writes the field, and a simulated world has one
 * thread. */
static inline void esi_root_mark(void)
{
    atomic_fetch_or_explicit(&esi_enter()->origin, ESI_ORIGIN_ROOT, memory_order_relaxed);
    esi_leave();
}

static inline bool esi_root_is_marked(const struct esi_process *p)
{
    return atomic_load_explicit(&p->origin, memory_order_relaxed) & ESI_ORIGIN_ROOT;
}

#endif
