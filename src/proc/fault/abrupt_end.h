/* proc/fault/abrupt_end.h - notes the processes that have left their frames without returning from them.
 *
 * If such a process was below a library's frame (affinity/callers.h), it may have held a lock that is not
 * counted. So the last of these ends are kept for lock_wait.h, the thread retires (schedule/retire.h), and
 * the stack stays out of use (platform/stack_abandoned.h).
 *
 * The functions that note an end run in the runtime, on behalf of `p`. */
#ifndef PROC_FAULT_ABRUPT_END_H
#define PROC_FAULT_ABRUPT_END_H

#include "proc/affinity/callers.h"
#include "proc/schedule/worker.h"

struct esi_abrupt_end {
    uint64_t id, name;
    uintptr_t function; /* with which it was spawned */
    uintptr_t fault;    /* the place of its fault; 0: it has exited, or was killed */
    uintptr_t library;  /* as in struct esi_callers */
    pthread_t thread;
    pid_t tid;
    uint64_t since; /* by esi_since_now() */
};

/* `p` was left on the calling thread: by a fault at `fault`, or by a kill (0) that has doomed it. */
void esi_abrupt_end_by_signal(struct esi_process *p, uintptr_t fault, uintptr_t library);

/* The same for a fault in an audited library (audited.h). `p` holds no lock, so its end is not kept. */
void esi_abrupt_end_in_audited(struct esi_process *p);

/* `self` is about to end with `reason`. Call it on the stack of `self`. */
void esi_abrupt_end_here(struct esi_process *self, const struct esi_frame *at, es_term reason);

/* `p` is doomed, and `fiber` will never go on. `last` has run it, or is NULL. */
void esi_abrupt_end_stopped(struct esi_process *p, const struct esi_fiber *fiber, struct esi_worker *last);

/* The terminate hook of `self` has decided that it goes on. It does so on another thread. */
void esi_abrupt_end_revoke(struct esi_process *self);

/* Finds the latest end for which `matches` is true; NULL matches all. `matches` must be short. Call from: the
 * watchdog. */
bool esi_abrupt_end_find(bool (*matches)(const struct esi_abrupt_end *, const void *), const void *context,
                         struct esi_abrupt_end *out);

/* Forgets all ends. Call it while no process runs. */
void esi_abrupt_ends_clear(void);

#endif
