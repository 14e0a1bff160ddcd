/* cluster/node/dynamic_name.h - chooses a name for a peer that connects without one.
 *
 * Source: "Distributed Erlang", section "Dynamic Node Name". */
#ifndef CLUSTER_NODE_DYNAMIC_NAME_H
#define CLUSTER_NODE_DYNAMIC_NAME_H

#include <stdbool.h>

/* Replaces ESI_NODE_UNNAMED at the start of `name`. No other caller gets the same name while the calling
 * process, or a connection to that name, exists. False: no name is free, or there is no memory. Process
 * only. */
bool esi_dynamic_name_choose(char *name);

#endif
