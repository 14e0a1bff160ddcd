/* cluster/node/node_monitor.h - notifies processes when a connection to another node is lost.
 *
 * Each monitor is an attachment of the connection process, so it fires however that process ends. */
#ifndef CLUSTER_NODE_NODE_MONITOR_H
#define CLUSTER_NODE_NODE_MONITOR_H

#include <engset/term.h>

/* Adds a monitor, or removes one if `is_on` is false. For each monitor, `watcher` gets {nodedown, Node} when
 * the process `connection` ends; at once if that is ES_NO_PID. ES_ENOMEM. Process only. */
ES_CHECKED es_err esi_node_monitor(es_pid watcher, es_atom node, es_pid connection, bool is_on);

#endif
