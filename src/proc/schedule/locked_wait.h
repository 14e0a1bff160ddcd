/* proc/schedule/locked_wait.h - logs that a process waits in a call of Engset while it holds the lock of a
 * thread that it shares. */
#ifndef PROC_SCHEDULE_LOCKED_WAIT_H
#define PROC_SCHEDULE_LOCKED_WAIT_H

#include "proc/process/process.h"

/* Logs it once for each function with which processes are spawned. The process itself, in the runtime. */
void esi_locked_wait_report(const struct esi_process *self);

#endif
