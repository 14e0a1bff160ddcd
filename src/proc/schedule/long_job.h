/* proc/schedule/long_job.h - lets a process that has recently computed for long run without a scheduler.
 *
 * A *long job* is a computation between two runtime calls for which the watchdog would take the scheduler away. Until
 * then, timers and other processes wait. So a process gets *credit* for each such job. While it has credit, it
 * continues on its thread at a runtime call, and a spare thread resumes it after a wait. Short calls and waits use the
 * credit up, which bounds the cost of a wrong prediction.
 *
 * The kernel shares the cores among these threads by their nice value, which is never changed. */
#ifndef PROC_SCHEDULE_LONG_JOB_H
#define PROC_SCHEDULE_LONG_JOB_H

#include "proc/schedule/worker.h"

/* `self` calls the runtime, and `worker` has no scheduler. True: it continues without one, in a new slice. */
bool esi_long_job_continue(struct esi_worker *worker, struct esi_process *self);

/* Gives `p`, which has credit and is ready to run on its stack, to a spare thread. False: the caller must run it.
 * Call from: the worker that has picked `p`. */
bool esi_long_job_pass(struct esi_worker *worker, struct esi_process *p);

/* Prepares `worker` to run such a process. Call from: that worker. */
void esi_long_job_begin(struct esi_worker *worker);

/* `worker` computes without a scheduler, and had used `since_ns` of processor time when it began. Does nothing if its
 * process has called the runtime meanwhile. Call from: the watchdog. */
void esi_long_job_notice(struct esi_worker *worker, uint64_t since_ns);

#endif
