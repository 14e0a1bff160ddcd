/* cluster/conn/setup.h - the processes that carry signals to one other node.
 *
 * The carrier makes the connection, or takes one that another node has made, and then writes what it gets as
 * messages (writer.h). A second process, linked to it, reads what comes (reader.h). When the connection is lost,
 * both end. */
#ifndef CLUSTER_CONN_SETUP_H
#define CLUSTER_CONN_SETUP_H

#include <engset/term.h>

/* Returns the pid of the carrier to `node`, and starts one if there is none. ES_NO_PID: no memory, or this
 * node is in no cluster. Any thread; does not wait. */
es_pid esi_connection_to(es_atom node);

/* Takes over `fd`, on which another node begins a handshake. Process only: the caller owns `fd`. */
void esi_connection_accept(int fd);

#endif
