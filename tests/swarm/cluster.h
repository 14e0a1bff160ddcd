/* tests/swarm/cluster.h - the three nodes, each on its own loopback address, and the proxy between them. */
#ifndef TESTS_SWARM_CLUSTER_H
#define TESTS_SWARM_CLUSTER_H

#include "swarm.h"

/* Makes this node the member `index`. It does not connect yet. */
void cluster_join(int index);

/* Makes the first connections, and waits until the nodes share their global names. All nodes call it. */
void cluster_form(void);

/* Returns when each node has read what the others had sent. All nodes call it, while nothing is cut. */
void cluster_flush(void);

/* Returns whether all other nodes were connected. If not, it tries to connect. */
bool cluster_connect(void);

/* The first process of the proxy's OS process. It never returns. */
void proxy_main(void *unused);

#endif
