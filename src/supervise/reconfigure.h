/* supervise/reconfigure.h - has a behaviour run its .configure between two messages. The request is no message, so it
 * passes a full mailbox, and no es_receive of the program can take it.
 *
 * Call from: one process at a time, unless noted. That process may exit at any point. */
#ifndef SUPERVISE_RECONFIGURE_H
#define SUPERVISE_RECONFIGURE_H

#include <engset/proc.h>

struct esi_process;

/* `pid` runs .configure before its next message. Waits only for memory. */
void esi_reconfigure(es_pid pid);

/* The same as a preview: `pid` runs .configure with the staged settings, which no other code sees, and at once again
 * with the old ones. The caller waits for both. ES_OK also if the process has exited before, or if `may_end` and it
 * exits with normal, shutdown or {shutdown, _}. ES_EINVAL: any other exit in the callback. ES_ETIMEOUT. */
es_err esi_reconfigure_preview(es_pid pid, bool may_end, int64_t timeout_ms);

/* Ends the preview of a caller that has exited, and frees the requests to processes that have exited. */
void esi_reconfigure_reset(void);

/* Does the caller run the callback of a preview? Any process. */
bool esi_reconfigure_is_preview(void);

/* Serves a request to `self`. As esi_behaviour_hooks.safe_point, and in the runtime. */
bool esi_reconfigure_safe_point(struct esi_process *self);

#endif
