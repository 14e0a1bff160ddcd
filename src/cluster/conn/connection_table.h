/* cluster/conn/connection_table.h - which process has the connection to which node.
 *
 * A node has at most one such process, its carrier. It exists from the first attempt to connect until the
 * connection ends; what is sent meanwhile waits in its mailbox. All functions: any thread. */
#ifndef CLUSTER_CONN_CONNECTION_TABLE_H
#define CLUSTER_CONN_CONNECTION_TABLE_H

#include <engset/term.h>

/* Returns the pid of the carrier to `node`; ES_NO_PID: none. In the OS process of an isolated child this is
 * the carrier to the node that started it, for all nodes. */
es_pid esi_route_find(es_atom node);

/* Makes `carrier` the carrier to `node`, if there is none. Returns the carrier that there is now; ES_NO_PID:
 * no memory. */
es_pid esi_route_claim(es_atom node, es_pid carrier);

/* The connection of `carrier` is up: the node is connected. `is_visible`: neither node is a hidden one. */
void esi_route_up(es_atom node, es_pid carrier, bool is_visible);
bool esi_route_is_up(es_atom node);

/* The abilities that both nodes have sent in the handshake (handshake.h); 0: there is no connection. */
void esi_route_set_flags(es_atom node, uint64_t flags);
uint64_t esi_route_flags(es_atom node);

/* The connection that `node` has made takes the place of the one that this node is making. */
void esi_route_give_up(es_atom node);
bool esi_route_is_given_up(es_atom node);

/* There was no memory for a signal to the carrier with this id, which would have told of a link or a monitor:
 * the connection must end, so that both nodes hear of it. The carrier asks esi_route_has_failed(). */
void esi_route_fail(uint64_t carrier);
bool esi_route_has_failed(uint64_t carrier);

/* Adds `bytes` to the long messages that wait for the connection of `carrier`, and returns their bytes. It
 * may be less than 0 for a moment: a message may be written before it was counted. */
int64_t esi_route_wait(uint64_t carrier, int64_t bytes);

/* `carrier` ends: the next signal to the node makes a new connection. */
void esi_route_drop(es_atom node, es_pid carrier);

/* Returns any carrier to a node of the cluster, and writes that node to `*node`; ES_NO_PID: there is none. */
es_pid esi_route_any(es_atom *node);

/* Forgets all, and frees the list. No process exists. */
void esi_route_clear(void);

/* Writes the connected nodes that are visible, or that are not, and their carriers (may be NULL), at most
 * `most`, and returns how many there are. */
size_t esi_route_list(bool is_visible, es_atom *nodes, es_pid *carriers, size_t most);

#endif
