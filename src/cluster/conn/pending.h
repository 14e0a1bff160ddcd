/* cluster/conn/pending.h - tracks the incoming connections whose handshake is in progress.
 *
 * This node does not connect to a peer that is already connecting to it; it uses the incoming connection.
 * Both nodes may begin at the same moment. If the peer's attempt completes first, the peer replies `alive` to
 * this node's attempt. This list then shows that the reply means the new connection, and not a stale one. All
 * functions: any thread. */
#ifndef CLUSTER_CONN_PENDING_H
#define CLUSTER_CONN_PENDING_H

#include <engset/term.h>

/* Records that the calling process runs the handshake of an incoming connection from `name`. The entry lasts
 * until esi_pending_name_remove(), or until the process ends. Without memory nothing is recorded. */
void esi_pending_name_add(const char *name);
void esi_pending_name_remove(void);

/* Returns the process that runs an incoming handshake of the node `name`, or ES_NO_PID. */
es_pid esi_pending_name_find(const char *name);

enum { ESI_PENDING_MAX = 256 };

/* Notes that `process` serves a peer that has not proved the cookie. It counts until it calls
 * esi_pending_remove(), or ends. If there are too many, the oldest is removed and returned, and the caller
 * ends it; otherwise ES_NO_PID. */
es_pid esi_pending_add(es_pid process);

/* False: the calling process was removed as the oldest. */
bool esi_pending_remove(void);

/* Frees the list. No process exists. */
void esi_pending_clear(void);

#endif
