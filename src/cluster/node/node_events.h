/* cluster/node/node_events.h - notifies the subscribers of es_monitor_nodes(). */
#ifndef CLUSTER_NODE_NODE_EVENTS_H
#define CLUSTER_NODE_NODE_EVENTS_H

#include <engset/term.h>

/* A connection process calls this when its connection is up. Each subscriber gets {nodeup, Node} before any
 * message of that node, and {nodedown, Node} when the connection process ends. A hidden node causes
 * neither. */
void esi_node_events_up(es_atom node, bool is_visible);

/* As es_monitor_nodes(true), but the first message is {nodeup, Node, ConnectionProcess}. */
es_err esi_node_events_with_connections(void);

#endif
