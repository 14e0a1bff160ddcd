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

/* Returns the atom `sensitive`, which stands for such a message in {undef, _} and {badmatch, _}. */
es_term esi_sensitive_mark(void);

/* Returns that atom if the caller or the local `server`, a pid or name, is sensitive. Otherwise it returns
 * `message`, a request or reply between them. Any thread, outside the runtime. */
es_term esi_sensitive_hide(es_term server, es_term message);

#endif
