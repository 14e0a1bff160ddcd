/* proc/process/sensitive.h - tells whether a process has called es_sensitive(true). */
#ifndef PROC_PROCESS_SENSITIVE_H
#define PROC_PROCESS_SENSITIVE_H

#include "proc/process/process.h"

/* What stands in place of a message of such a process. */
#define ESI_SENSITIVE_TEXT "(private)"

/* False also for a remote process, and for one that has ended. Any thread. */
static inline bool esi_is_sensitive(es_pid pid)
{
    struct esi_process *p = pid.node ? NULL : esi_process_slot(pid.id);
    return p && (atomic_load(&p->flags) & ESI_FLAG_SENSITIVE) && esi_process_is(p, pid.id);
}

#endif
