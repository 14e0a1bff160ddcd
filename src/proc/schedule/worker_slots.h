/* proc/schedule/worker_slots.h - starts and joins worker threads, and keeps their table, esi_node.workers.
 *
 * A worker stays in its slot until the node is down, because processes still point to the one that ran them last. The
 * memory of a retired worker is used for the next thread. While the node runs, only the watchdog starts threads: a new
 * thread inherits its creator's privileges and settings, which a process may have changed. */
#ifndef PROC_SCHEDULE_WORKER_SLOTS_H
#define PROC_SCHEDULE_WORKER_SLOTS_H

#include "proc/schedule/worker.h"

/* Forgets the retired workers of an earlier node. */
void esi_worker_slots_start(void);

/* Creates a worker thread that holds `scheduler` (may be NULL). ES_ENOMEM, ES_ELIMIT, ES_EOS. Call it with the node's
 * lock held; the new thread begins its work only when it gets that lock. */
ES_CHECKED es_err esi_worker_open(struct esi_scheduler *scheduler, struct esi_worker **out);

/* As esi_worker_open(), without a thread. The worker holds `scheduler` for good. The thread that calls
 * esi_worker_become() runs it step by step. */
ES_CHECKED es_err esi_worker_open_driven(struct esi_scheduler *scheduler, struct esi_worker **out);

/* Returns how many slots the node's limits allow. Stranded workers keep theirs. Any thread. */
int esi_worker_slots_allowed(void);

/* Are all of those taken? Under the node's lock. */
bool esi_worker_slots_are_full(void);

/* The thread of `worker` is about to exit. Call from: that thread, under the node's lock. */
void esi_worker_retire(struct esi_worker *worker);

/* Joins the retired threads that have exited, which frees their stacks. Call from: the watchdog. */
void esi_workers_join_retired(void);

/* Adds `worker` to the active workers, or removes it. Idle and retired workers are not active. */
void esi_worker_set_active(const struct esi_worker *worker, bool is_active);

/* Returns the first active worker whose index is at least `index`; NULL: there is none. A hint. Any thread. */
struct esi_worker *esi_worker_next_active(int index);

/* From now on `worker` holds `scheduler`; NULL: none. seq_cst: pairs with esi_worker_resume_resident(), which first
 * counts a process and then reads `holds`. */
static inline void esi_worker_hold(struct esi_worker *worker, struct esi_scheduler *scheduler)
{
    worker->scheduler = scheduler;
    atomic_store_explicit(&worker->holds, scheduler, memory_order_seq_cst);
}

/* Does a worker run a process without a scheduler, and is not stranded? Call from: a thread outside the runtime. */
bool esi_workers_have_blocked_process(void);

#endif
