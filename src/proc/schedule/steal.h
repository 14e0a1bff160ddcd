/* proc/schedule/steal.h - a scheduler without work searches for some: in the poller, then on the other schedulers.
 *
 * The poller goes first. A request that waits in the kernel belongs to no core yet, while a steal moves a process.
 *
 * S1  A scheduler begins to *spin*, that is to search again and again, only while less than half of those that are
 *     awake do. More would slow the busy ones down, whose queues they read.
 * S2  A queue that grows wakes no scheduler while one spins. So the last one that stops spinning reads all queues,
 *     and wakes one if work waits. Both sides write and then read, with seq_cst.
 * S3  A thief wakes one scheduler for the work that it queues, and one if work waits anywhere. So the number
 *     of schedulers that work on a burst doubles with each wake-up.
 *
 * Model: models/search.pml. Source: "Worker thread parking/unparking" in Go's runtime/proc.go. */
#ifndef PROC_SCHEDULE_STEAL_H
#define PROC_SCHEDULE_STEAL_H

#include "proc/schedule/worker.h"

/* Searches once. Returns a process to run, and puts the others that it finds into the queue; NULL: there is none.
 * The holder. */
struct esi_process *esi_search(struct esi_scheduler *s);

/* Spins for a short time, if the scheduler has stolen since it last slept: a sleep and a wake-up would take
 * longer than the wait for the next process. The holder. */
struct esi_process *esi_search_patiently(struct esi_worker *w, uint64_t now_ns);

#endif
