/* proc/schedule/callers.h - finds out whose code has called the runtime, before a process gives up its thread. */
#ifndef PROC_SCHEDULE_CALLERS_H
#define PROC_SCHEDULE_CALLERS_H

#include "proc/schedule/deferred_kill.h"
#include "proc/schedule/worker.h"

enum esi_caller {
    ESI_CALLER_NAMED = 1,   /* a library that es_cooperate() has named, or the C++ runtime */
    ESI_CALLER_UNNAMED = 2, /* another module without the mark, or code that the unwinder cannot follow */
    /* Code whose locks are not counted: libc, unless it is known to hold none, and a module that is not
     * redirected yet. */
    ESI_CALLER_LOCKING = 4,
    ESI_CALLER_THREAD_STATE = 8, /* an unnamed one that may keep something for each thread, as Python does */
};

/* Returns the set of those that are among the callers. Call from: the process itself, on its own stack. */
unsigned esi_callers_find(const struct esi_process *self);

/* May the process hold a lock that belongs to the thread of `worker`? */
static inline bool esi_may_hold_lock(const struct esi_worker *worker, const struct esi_process *self)
{
    return worker->use.lock_count > 0 || (esi_callers_find(self) & ESI_CALLER_LOCKING);
}

/* Must the process keep running in a call that need not wait? */
static inline bool esi_must_continue(const struct esi_worker *worker, struct esi_process *self)
{
    return esi_may_hold_lock(worker, self) || esi_kill_defer_yield(self);
}

#endif
