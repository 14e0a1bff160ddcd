/* cluster/discover/discover.h - the process node_discovery, which keeps this node connected to the nodes that
 * its sources list. It answers the call {port, Node} with the port of that node's SRV record, or 0; and the
 * call {await_sync, _} when it has tried each node once. */
#ifndef CLUSTER_DISCOVER_DISCOVER_H
#define CLUSTER_DISCOVER_DISCOVER_H

#include <engset/term.h>

/* The main function of that process. `argument` is what es_discover() has given to net_sup
 * (node/services.h). */
void esi_discovery_main(es_term argument);

#endif
