/* cluster/node/node_monitor.h - tells processes when a connection to another node is lost.
 *
 * Who wants to know is an attachment of the carrier, so that nobody is forgotten, however the carrier ends.
 * */
#ifndef CLUSTER_NODE_NODE_MONITOR_H
#define CLUSTER_NODE_NODE_MONITOR_H

#include <engset/term.h>

/* `watcher` gets {nodedown, Node} when `carrier` ends, once for each call; with `is_on` false, once less.
 * ES_NO_PID: it gets the message at once. ES_ENOMEM. Process only. */
ES_CHECKED es_err esi_node_watch(es_pid watcher, es_atom node, es_pid carrier, bool is_on);

#endif
