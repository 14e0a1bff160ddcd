/* code/hang.h - finds the behaviours of the current version that stay in one callback. Only the release
 * handler. */
#ifndef CODE_HANG_H
#define CODE_HANG_H

#include <engset/proc.h>

/* Forgets all processes: a trial begins. */
void esi_hang_reset(void);

/* Notes which processes are in a callback now. */
void esi_hang_scan(void);

/* Returns a process that has been in its callback from `time_ns` until the last scan. ES_NO_PID: none. */
es_pid esi_hang_since(int64_t time_ns);

/* Counts one timeout for each such process if calls wait behind its callback. That stands for the callers
 * whose timeouts this node does not see: those of other nodes, and those without a time limit. */
void esi_hang_count_timeouts(int64_t time_ns);

#endif
