/* proc/affinity/overflow.h - decides when a thread that sleeps in the kernel counts as dedicated, and not as a spare.
 *
 * When all spares are in use, the next process that blocks stalls its scheduler, and soon the whole node. One hung
 * backend can cause that. But a sleeping thread costs only memory, so it may *overflow* into the dedicated threads,
 * of which there are thousands:
 *
 *   - An HTTP handler's thread does so once half of the spares are in use. thread_gate.h bounds those.
 *   - Any other does so only when as many threads as there are spares have been blocked for four seconds. A program
 *     may start thousands of slow calls, and rely on about 256 of them running concurrently.
 *
 * A quarter of the dedicated threads stays for the processes that cannot do without one. Nothing overflows if the
 * program has set the limit of spare threads. */
#ifndef PROC_AFFINITY_OVERFLOW_H
#define PROC_AFFINITY_OVERFLOW_H

#include "proc/affinity/affinity.h"
#include "proc/schedule/worker.h"

/* Forgets the state of an earlier node. */
void esi_overflow_start(void);

/* Returns how many more threads may overflow. A hint. Any thread. */
int esi_overflow_left(void);

/* Should the thread of `worker` overflow, if it is blocked? `lived_ns` is the watchdog's clock. Call these three from:
 * the watchdog. */
bool esi_overflow_is_due(const struct esi_worker *worker, uint64_t lived_ns);

/* The same, but only for a handler. */
bool esi_overflow_is_due_for_handler(const struct esi_worker *worker);

/* Dedicates `worker`, which is caught outside the runtime, unless its process needs the thread for another reason. */
void esi_overflow_begin(struct esi_worker *worker);

/* A hint. Any thread. */
static inline bool esi_worker_has_overflowed(const struct esi_worker *worker)
{
    const unsigned reasons = atomic_load_explicit(&worker->resident.reasons, memory_order_relaxed);
    return esi_worker_is_dedicated(worker) && (reasons & ESI_AFFINITY_OVERFLOW);
}

#endif
