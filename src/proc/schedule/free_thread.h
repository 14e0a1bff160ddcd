/* proc/schedule/free_thread.h - moves a process that is about to block off a thread to which others are bound.
 *
 * Those could not run meanwhile, and one of them may be what the process waits for. It goes on in a spare thread,
 * without a scheduler. Only the watchdog starts threads, so a process for which there is no spare waits for it. */
#ifndef PROC_SCHEDULE_FREE_THREAD_H
#define PROC_SCHEDULE_FREE_THREAD_H

#include "proc/schedule/worker.h"

/* True: no process is bound to the thread in which `self` runs now. False: `self` cannot leave its thread either,
 * or no thread is left. The process itself, in the runtime. */
bool esi_free_thread_take(struct esi_process *self);

/* `p` has left its stack for that. False: the caller must wake the watchdog. Call from: its worker. */
bool esi_free_thread_find(struct esi_process *p);

/* Starts the threads that are missing. Call from: the watchdog. */
void esi_free_threads_start(void);

#endif
