/* proc/affinity/thread_gate.h - keeps the handlers of one HTTP route from taking the node's last threads.
 *
 * Threads are *scarce* when blocked handlers hold seven eighths of those that they can get, under the limits of the
 * node and of the OS. A route's *share* is then an eighth of the rest, so that several routes can hang and still leave
 * some. A route that holds its share starts no further handler.
 *
 * A burst of slow calls looks like a hung backend until the first time limit expires. So new handlers only wait, without
 * a thread, until late ones (process/handler.h) hold the share.
 *
 * A stranded handler may never return, although its backend has recovered. So five minutes after the last one, the
 * route may try again with a new share, while any threads are left. */
#ifndef PROC_AFFINITY_THREAD_GATE_H
#define PROC_AFFINITY_THREAD_GATE_H

#include <engset/base.h>

enum esi_gate { ESI_GATE_OPEN, ESI_GATE_WAIT, ESI_GATE_REJECT };

/* False: the gate is open for all routes. This is fast. Any thread. */
bool esi_thread_gate_may_be_closed(void);

/* Decides whether a handler of `route` may start. Unless the gate is open, `*holder` gets the id of a handler of that
 * route that holds a thread. A process, outside the runtime. */
ES_API enum esi_gate esi_thread_gate_check(const void *route, uint64_t *holder);

/* Are so few threads left that no route may try again? Any thread. */
bool esi_thread_gate_is_exhausted(void);

#endif
