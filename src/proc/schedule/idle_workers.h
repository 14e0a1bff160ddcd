/* proc/schedule/idle_workers.h - keeps the workers that have neither a scheduler nor a process, and passes schedulers
 * to them.
 *
 *   an idle worker is   if it has                                  it gets a scheduler for
 *   a spare             no resident                                any process
 *   reserved            residents, and is dedicated or retiring    its residents
 *   a shared spare      residents, past the limit                  any process
 *
 * I1  The residents of an idle worker do not change, nor does whether it retires.
 * I2  The queue `pinned` of an idle worker is empty. So no process waits for a thread that nobody wakes.
 * I3  A worker that passes its scheduler on between two processes becomes idle in the same step. Its successor may
 *     pick one of its residents immediately.
 *
 * The node's lock guards all of this. A worker's `pinned_lock` and the locks of run queues are taken under it. */
#ifndef PROC_SCHEDULE_IDLE_WORKERS_H
#define PROC_SCHEDULE_IDLE_WORKERS_H

#include "proc/schedule/worker.h"

/* Empties the lists. Call it while the node has no threads. */
void esi_idle_workers_start(void);

/* Sleeps until `worker` gets a scheduler, a process or both, and returns that process or NULL. It may also return with
 * neither, and has then perhaps retired. Call from: that worker. */
struct esi_process *esi_worker_await_scheduler(struct esi_worker *worker);

/* Gives `p`, which `worker` has picked, to the worker whose resident it is. An idle one gets the scheduler with it.
 * False: that thread is stranded, and `p` must do without it. Call from: `worker`. */
bool esi_worker_resume_resident(struct esi_worker *worker, struct esi_process *p);

enum esi_pass {
    ESI_PASS_DONE,
    ESI_PASS_NEEDS_THREAD, /* the watchdog must start one */
    ESI_PASS_AT_LIMIT,     /* of spare threads */
    ESI_PASS_REFUSED,      /* by the OS */
};

struct esi_successor {
    struct esi_process *first; /* it runs this process first; may be NULL */
    bool may_be_new;           /* only for the watchdog */
};

/* Gives the scheduler of `worker` to a spare or a new thread. The limit of spare threads applies unless `worker` is
 * dedicated. Call from: `worker`, or the watchdog while `worker` waits for it or is caught. */
enum esi_pass esi_worker_pass_scheduler(struct esi_worker *worker, struct esi_successor successor);

/* Gives `p`, whose slice `worker` has begun, to a spare, which runs it without a scheduler. False: no spare is idle.
 * Call from: `worker`. */
bool esi_worker_pass_process(struct esi_worker *worker, struct esi_process *p);

#endif
