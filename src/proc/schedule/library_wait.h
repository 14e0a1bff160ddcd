/* proc/schedule/library_wait.h - a process waits inside a call of libc that es_cooperate() or ES_COOPERATE
 * has redirected.
 *
 * A process that is killed in such a wait goes on, so that the library's call can fail and return. It is bound to
 * its thread (binding.h) if a library is among its callers: nothing tells what that keeps of the thread. */
#ifndef PROC_SCHEDULE_LIBRARY_WAIT_H
#define PROC_SCHEDULE_LIBRARY_WAIT_H

#include "proc/process/process.h"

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

/* Leaves the runtime. False: the process was killed. If no library is among the callers, it ends here. */
bool esi_library_wait_end(struct esi_process *self);

#endif
