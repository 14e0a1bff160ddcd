/* proc/node/node.h - the node as a whole: the functions that its parts call. A node is started and stopped by
 * es_node_start(), es_node_stop() and es_run(). */
#ifndef PROC_NODE_NODE_H
#define PROC_NODE_NODE_H

#include "proc/process/process.h"
#include "proc/schedule/worker.h"
#include "proc/process/table.h"

/* Is `p` the process that es_run() started? */
bool esi_node_is_first(struct esi_process *p);

/* A process has ended. If it was the first process, the node stops with `status`. */
void esi_node_process_gone(bool was_first, int status);

/* Simulated world: all processes wait and there is no timer. */
void esi_node_stuck(void);

/* As es_run(), but SIGTERM or SIGINT at first sends the exit signal `shutdown` to the first process alone,
 * which then ends in its own time. The next such signal stops the node. */
int esi_run_to_the_end(void (*first)(void *), void *argument, const es_options *options);

/* Simulated world: true when the first process has ended or the node stops. From then on the order does
 * not depend on the seed alone. */
bool esi_node_is_over(void);

/* Simulated world: true while only the thread that stops the node has something to do: to tell the processes
 * that they end, and to stop the node after the last of them. The clock stands meanwhile: otherwise hours could
 * pass before that thread runs. */
bool esi_node_awaits_its_end(void);

/* Simulated world: if the node is over, waits until each process has its exit signal. Otherwise the processes
 * would run on for as long as the OS delays the thread that stops the node. The worker thread, between two
 * turns. */
void esi_node_wait_if_over(void);

/* Simulated world: ends the node with `status`, though its first process lives. Each process has its exit
 * signal when this returns. The worker thread, between two turns. */
void esi_node_end(int status);

/* Simulated world: mixes `value` into the trace hash. */
void esi_trace_mix(uint64_t value);

/* ---- worker threads: creation and hand-over (worker_threads.c) ---- */

/* The main function of a worker thread. */
void esi_worker_main(void *argument);

/* Creates a worker thread that holds `scheduler` (may be NULL: a spare thread). ES_ENOMEM, ES_ELIMIT,
 * ES_EOS. Call it with the node's lock held; the new thread begins its work only when it gets that lock. */
ES_CHECKED es_err esi_worker_open(struct esi_scheduler *scheduler, struct esi_worker **out);

/* As esi_worker_open(), without a thread. The worker holds `scheduler` for good. The thread that calls
 * esi_worker_become() runs it step by step. */
ES_CHECKED es_err esi_worker_open_driven(struct esi_scheduler *scheduler, struct esi_worker **out);

/* Runs the runnable processes, until there are none (false) or until the clock is at `until_ns` (true; at
 * least one process had its turn). The thread that is `worker`. Between two such calls no process is
 * connected with this thread. */
bool esi_worker_run_until(struct esi_worker *worker, uint64_t until_ns);

/* Frees what the worker thread caches for its processes. The worker thread, at its end. */
void esi_worker_give_back(struct esi_worker *worker);

/* Sleeps until the worker thread gets a scheduler, or the node stops. The worker thread.
 * True: it was not needed for a second, and there are spares enough. */
bool esi_worker_wait_among_spares(struct esi_worker *worker);

/* Retires such a worker, unless it has got work since. */
void esi_worker_retire_surplus(struct esi_worker *worker);

/* As esi_worker_wait_among_spares(), for a worker that retires. Unless it `is_needed`, it is retired at once.
 * Otherwise it sleeps at most until `deadline_ns`. */
void esi_worker_wait_to_retire(struct esi_worker *worker, bool is_needed, uint64_t deadline_ns);

/* Gives the scheduler of `worker`, which wants a successor, to a spare thread if there can be one. Then wakes
 * `worker`. The watchdog. */
void esi_worker_replace(struct esi_worker *worker);

/* Gives the scheduler of `worker` to `spare`, which the caller must wake. The worker thread, under the node's
 * lock. */
void esi_worker_lend(struct esi_worker *worker, struct esi_worker *spare);

/* Gives the scheduler of `worker` to a spare thread that has pinned processes to run, if there is one. The
 * worker thread. */
void esi_worker_lend_to_wanting(struct esi_worker *worker);

/* The thread of `worker` is gone: frees the processes that wait to run there. `*why` is the worker's
 * is_retired or is_stranded, and is set. */
void esi_worker_orphan_pinned(struct esi_worker *worker, bool *why);

/* Asks a worker that holds a scheduler to give it to a spare one that has pinned processes to run. Any
 * thread. */
void esi_want_a_scheduler(void);

/* As es_pin(), in the runtime. On behalf of `self`, on the thread that has run it last. */
void esi_pin_begin(struct esi_process *self);

/* es_pin() no longer ties `self` to its thread. */
void esi_pin_end(struct esi_process *self);

/* Removes the pin of proc/fault/abrupt_end.h, if there is one. `p` has its extra part. On behalf of `p`. */
void esi_unpin_for_end(struct esi_process *p);

/* The watchdog may be about to take the scheduler of `worker` away, or to declare its process ended. Waits
 * until the watchdog has decided, and returns the decision. A loss of the scheduler is thereby
 * acknowledged. The worker thread, in the runtime. */
enum esi_lost esi_lost_settle(struct esi_worker *worker);

/* As esi_lost_settle(), but a stranded worker comes back (stranded.h): it has only lost its scheduler. */
enum esi_lost esi_lost_recover(struct esi_worker *worker);

/* Takes the scheduler of `worker` away and gives it to a spare thread. Returns true if it did so; false if
 * `worker` is in the runtime at this moment, or if there is no spare thread. The watchdog. */
bool esi_worker_hand_over(struct esi_worker *worker);

/* Lowers the priority of a worker that has lost its scheduler, until its process comes back. The watchdog. */
void esi_worker_lower_priority(struct esi_worker *worker);

/* Calls look(worker, argument) if `worker` runs user code outside the runtime, and returns true. That code
 * cannot enter the runtime meanwhile, so the process and its stack stay. `look` must be short. The
 * watchdog. */
bool esi_worker_look_at(struct esi_worker *worker, void (*look)(struct esi_worker *, void *), void *argument);

/* Does a signal wait that ends the process of `worker`? Clears ESI_FLAG_EXIT_SENT if none does. False also if
 * `worker` is in the runtime. The watchdog. */
bool esi_worker_must_end(struct esi_worker *worker);

/* Calls send_signal(worker) and returns true if `worker` is still in its turn number `slice`. That turn cannot end
 * meanwhile, so the signal reaches no other process. The watchdog. */
bool esi_worker_interrupt(struct esi_worker *worker, uint32_t slice,
                          void (*send_signal)(struct esi_worker *));

/* Processes may wait to go on in the thread of `worker` while another process occupies it. Those that were
 * told to end meanwhile end in another thread: their code does not go on. This does not apply to a process
 * that es_pin() ties to the thread. If the thread `is_stuck`, those that were pinned only for their end go on
 * elsewhere, too. The watchdog. */
void esi_worker_free_killed(struct esi_worker *worker, bool is_stuck);

/* Declares that the process that `worker` runs in its turn number `slice` has ended, although its code
 * goes on. Returns true if this was possible: the process is outside the runtime, and a signal that must
 * end it has arrived. The watchdog. */
bool esi_worker_strand(struct esi_worker *worker, uint32_t slice);

/* Gives the free control blocks of the scheduler that `worker` holds back to the table. */
void esi_table_flush_own(struct esi_worker *worker);

/* ---- the watchdog (watchdog.c) ---- */

ES_CHECKED es_err esi_watchdog_start(void);
void esi_watchdog_stop(void);

/* A worker thread found a process to run after it slept: makes sure that the watchdog is awake. Cheap. */
void esi_watchdog_rouse(void);

/* Makes the watchdog check all workers now. Any thread. */
void esi_watchdog_wake(void);

/* Returns how many schedulers ES_SCHEDULERS asks for, or else the number of cores. Any thread. */
int esi_node_default_schedulers(void);

#endif
