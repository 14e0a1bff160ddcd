/* cluster/conn/pending.h - which nodes are calling this one.
 *
 * A node that is calling is not called: its connection is used. Both may have begun at the same moment. If
 * the other node's call is finished first, it says of this node's call that there is a connection already.
 * Then this node must know that it is a new one, and not one that was lost here. All functions: any thread.
 * */
#ifndef CLUSTER_CONN_PENDING_H
#define CLUSTER_CONN_PENDING_H

#include <engset/term.h>

/* The calling process shakes hands with the node `name`, which has called this one. It counts until
 * esi_caller_remove(), or until the process ends. Without memory it does not count. */
void esi_caller_add(const char *name);
void esi_caller_remove(void);

/* Returns the process that shakes hands with the node `name`, which is calling this one; ES_NO_PID: it is
 * not. */
es_pid esi_caller_find(const char *name);

enum { ESI_PENDING_MAX = 256 };

/* Notes that `process` serves a caller that has not proved the cookie. It counts until it calls
 * esi_pending_remove(), or ends. If there are too many, the oldest is removed and returned, and the caller
 * ends it; otherwise ES_NO_PID. */
es_pid esi_pending_add(es_pid process);

/* False: the calling process was removed as the oldest. */
bool esi_pending_remove(void);

/* Frees the list. No process exists. */
void esi_callers_clear(void);

#endif
