/* cluster/signal/link_table.h - what a carrier knows of the links that go through its connection.
 *
 * Each such link is an attachment of the carrier, a tie. When the carrier ends, the local process of each tie
 * gets an exit signal `noconnection` from the other node's process. */
#ifndef CLUSTER_SIGNAL_LINK_TABLE_H
#define CLUSTER_SIGNAL_LINK_TABLE_H

#include <engset/term.h>
#include "proc/node/hooks.h"

/* Sends {signal, Control} or {signal, Control, Payload} to the carrier, and notes there that `from` links to
 * `to`, unlinks or ends. In the runtime, any thread. This is esi_remote_hooks.linked. */
void esi_tie_linked(enum esi_remote_link what, uint64_t from, es_pid to, uint64_t id, es_term reason);

/* The same for what comes from the other node: `from` links to the local process `to`, has unlinked, or has
 * ended. In the runtime. */
void esi_tie_noted(uint64_t carrier, enum esi_remote_link what, es_pid from, uint64_t to, uint64_t id);

/* The connection of the calling process, a carrier, is lost: tells the local process of each tie. Call it
 * before another carrier can take the place: a link that the other node then makes is a new one. */
void esi_tie_end_all(void);

/* The connection process answers an unlink of the local process `from` in place of the other node.
 * ES_ENOMEM. */
ES_CHECKED es_err esi_tie_answer_unlink(uint64_t from, es_pid to, uint64_t id);

/* Forgets each unlink that has waited for its answer since before the last call. The connection process calls
 * it once in a tick time, so a node that never answers costs no memory. */
void esi_tie_expire_unlinks(void);

#endif
