/* cluster/signal/link_table.h - records the remote links of one connection.
 *
 * The connection process owns the entries, and each has an exit hook (struct esi_attachment). So however that
 * process ends, the local process of each link gets the exit signal `noconnection` from the remote
 * process. */
#ifndef CLUSTER_SIGNAL_LINK_TABLE_H
#define CLUSTER_SIGNAL_LINK_TABLE_H

#include <engset/term.h>
#include "proc/node/hooks.h"

/* Sends {signal, Control} or {signal, Control, Payload} to the connection process, and notes there that
 * `from` links to `to`, unlinks or ends. In the runtime, any thread. This is esi_remote_hooks.linked. */
void esi_link_table_send(enum esi_remote_link what, uint64_t from, es_pid to, uint64_t id, es_term reason);

/* Records a signal of the peer: `from` links to the local process `to`, has unlinked, or has ended. In the
 * runtime. */
void esi_link_table_record(uint64_t conn, enum esi_remote_link what, es_pid from, uint64_t to, uint64_t id);

/* Sends `noconnection` to the local process of each link. The connection process calls it before another one
 * can replace it, so that a link which the peer makes afterwards is a new one. */
void esi_link_table_end_all(void);

/* The connection process answers an unlink of the local process `from` in place of the other node.
 * ES_ENOMEM. */
ES_CHECKED es_err esi_link_table_answer_unlink(uint64_t from, es_pid to, uint64_t id);

/* Forgets each unlink that has waited for its answer since before the last call. The connection process calls
 * it once in a tick time, so a node that never answers costs no memory. */
void esi_link_table_expire_unlinks(void);

#endif
