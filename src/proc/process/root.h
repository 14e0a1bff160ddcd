/* proc/process/root.h - marks the supervisors at the top of the library's own processes. No process starts
 * such a one again, so a simulated world injects no fault into it, as into the first process of the
 * program. */
#ifndef PROC_PROCESS_ROOT_H
#define PROC_PROCESS_ROOT_H

#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

/* Marks the calling process. Only a simulated world, which has one thread, reads the mark. */
static inline void esi_root_mark(void)
{
    esi_enter()->is_root = true;
    esi_leave();
}

static inline bool esi_root_is_marked(const struct esi_process *p)
{
    return p->is_root;
}

#endif
