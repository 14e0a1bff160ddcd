/* proc/schedule/library_wait.h - a process waits inside a call of libc that es_cooperate() or ES_COOPERATE
 * has redirected.
 *
 * A process that is killed in such a wait goes on, so that the library's call can fail and return. */
#ifndef PROC_SCHEDULE_LIBRARY_WAIT_H
#define PROC_SCHEDULE_LIBRARY_WAIT_H

#include "proc/process/end_change.h"
#include "proc/process/process.h"

/* The values of esi_process.libc_wait. In both kinds of wait no library holds a lock, and other threads may use the
 * stack. */
enum esi_libc_wait {
    ESI_LIBC_WAIT_NONE,
    ESI_LIBC_WAIT_FAILS, /* a kill makes the call fail, and the process continues */
    ESI_LIBC_WAIT_EXITS, /* a kill terminates the process */
};

static inline void esi_libc_wait_set(struct esi_process *p, enum esi_libc_wait wait)
{
    p->libc_wait = wait;
}

static inline bool esi_waits_in_library(const struct esi_process *p)
{
    return p->libc_wait == ESI_LIBC_WAIT_FAILS;
}

/* If `p` is in such a call, that will not return. On behalf of `p`. */
static inline void esi_libc_wait_abandon(struct esi_process *p)
{
    if (!esi_waits_in_library(p))
        return;
    esi_end_mark_interrupted(p);
    esi_libc_wait_set(p, ESI_LIBC_WAIT_EXITS);
}

enum esi_library_mode {
    ESI_LIBRARY_BLOCKS, /* the call goes to libc as it is */
    ESI_LIBRARY_WAITS,  /* only the process waits */
    ESI_LIBRARY_FAILS,  /* the process is killed: the call must not wait */
};

/* Decides what a call of the library that could wait does now. Any thread. The other functions are only for a
 * call that does not go to libc as it is. */
enum esi_library_mode esi_library_mode(void);

/* Counts a call that fails because the process is killed. A library that keeps calling loses its frames: then this
 * function does not return. */
void esi_library_count_failure(void);

/* Counts a call against the turn of the process. False: the turn is over. */
bool esi_library_charge(void);

/* Enters the runtime. The process may then wait, and must stop waiting when it is doomed. NULL: it has not
 * entered, because it runs in a callback of libc and may hold a lock. */
struct esi_process *esi_library_wait_begin(void);

/* Prepares a call that blocks in libc after all. False: no thread is free for that, or the process is doomed. The
 * process itself, after esi_library_wait_begin(). */
bool esi_library_block_begin(struct esi_process *self);

/* The redirected call returns, whether it has blocked or not. */
void esi_library_block_end(void);

/* Leaves the runtime. False: the process was killed. If no library is among the callers, it ends here. */
bool esi_library_wait_end(struct esi_process *self);

#endif
