/* cluster/node/node_events.h - tells processes which visible nodes are connected: es_monitor_nodes(). */
#ifndef CLUSTER_NODE_NODE_EVENTS_H
#define CLUSTER_NODE_NODE_EVENTS_H

#include <engset/term.h>

/* The connection of the calling process, a carrier, is up. Each process that wants to know gets {nodeup,
 * Node}, before any message of that node, and {nodedown, Node} when the carrier ends. Nobody is told of a
 * hidden node. */
void esi_node_events_up(es_atom node, bool is_visible);

/* As es_monitor_nodes(true), but the first message is {nodeup, Node, Carrier}. */
es_err esi_node_events_with_carriers(void);

#endif
