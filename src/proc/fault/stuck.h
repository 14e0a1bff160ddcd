/* proc/fault/stuck.h - counts the processes that only a restart of the program would free.
 *
 * A restart does not repair a hung backend, and all replicas would restart together. So a stranded process is *stuck*
 * only if
 *
 *   - it computes;
 *   - it waits for a lock, and that lock's holder has exited, is stuck itself, or waits in a cycle; or
 *   - the node has run out of threads, so that it cannot find out whether the backend is back: affinity/thread_gate.h.
 *
 * Any other wait may end by itself. That includes a wait for a condition variable, since many libraries wait so for a
 * thread of their own that talks to the backend.
 *
 * A late HTTP handler (process/handler.h) that waits is not killed, so it is never stranded. It is stuck if it waits for
 * such a lock. */
#ifndef PROC_FAULT_STUCK_H
#define PROC_FAULT_STUCK_H

#include <engset/base.h>

/* Forgets the counts of an earlier node. */
void esi_stuck_start(void);

/* Counts them once per second. `lived_ns` is the watchdog's own clock. Returns when the next call is due, or
 * ESI_NO_DEADLINE. Call from: the watchdog. */
uint64_t esi_stuck_tick(uint64_t now_ns, uint64_t lived_ns);

/* Returns the last count. Any thread. */
ES_API int esi_stuck_count(void);

#endif
