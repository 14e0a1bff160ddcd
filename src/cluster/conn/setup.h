/* cluster/conn/setup.h - starts the processes of a connection to another node.
 *
 * The connection process makes the connection, or takes one that another node has made, and then writes what
 * it gets as messages (writer.h). A second process, linked to it, reads what comes (reader.h). When the
 * connection is lost, both end. The reader borrows the descriptor (port/share.h), so it always stops first. */
#ifndef CLUSTER_CONN_SETUP_H
#define CLUSTER_CONN_SETUP_H

#include <engset/term.h>

/* Returns the pid of the connection process to `node`, and starts one if there is none. ES_NO_PID: no memory,
 * or this node is in no cluster. Any thread; does not wait. */
es_pid esi_connection_to(es_atom node);

/* Returns an urgent connection to `node` (urgent_reader.h), which the caller owns; -1: there is none. Waits about
 * `patience_ms` for the host, and then for the handshake. The caller leaves its application. Process only. */
int esi_connection_open_urgent(es_atom node, int64_t patience_ms);

/* Takes over `fd`, on which another node begins a handshake. Process only: the caller owns `fd`. */
void esi_connection_accept(int fd);

#endif
