/* upgrade/trial/hang.h - finds the behaviours of the current version that stay in one callback.
 * Call from: the release handler. */
#ifndef UPGRADE_TRIAL_HANG_H
#define UPGRADE_TRIAL_HANG_H

#include <engset/proc.h>

/* Forgets all processes: a trial begins. */
void esi_hang_reset(void);

/* Notes which processes are in a callback now. */
void esi_hang_scan(void);

/* Returns a process that has been in its callback from `time_ns` until the last scan. ES_NO_PID: none. */
es_pid esi_hang_since(int64_t time_ns);

/* Raises the alarm if a call waits behind a callback that has run for `limit_ns`. That covers the
 * callers whose timeouts this node does not see: those of other nodes, and those without a time limit. The input of
 * several connections counts as well, unless their callbacks wait for a descriptor, a call or a blocking job, or keep
 * trying. */
void esi_hang_check(int64_t limit_ns);

/* Writes the cause of that alarm, with the process. `size` is at least ESI_REFUSAL_BYTES. */
void esi_hang_explain(char *out, size_t size);

#endif
