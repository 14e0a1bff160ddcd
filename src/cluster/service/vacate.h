/* cluster/service/vacate.h - moves services away from a node that is about to give up its name. Process only. */
#ifndef CLUSTER_SERVICE_VACATE_H
#define CLUSTER_SERVICE_VACATE_H

#include <engset/term.h>

/* Drains this node of all entities and services, if another node can take over.
 * An elastic member leaves its service.
 * Waits until they have moved, or their time for that is over. From then on the entities take no calls
 * of other nodes, until this node has left its cluster. This node's own calls to services and entities of other
 * nodes get 2 s to end, and new ones wait until it has joined again. Returns a list of what it has drained,
 * which the caller owns. */
es_term esi_services_vacate(void);

/* Undoes that: the node keeps its name after all. */
void esi_services_readmit(es_term drained);

#endif
