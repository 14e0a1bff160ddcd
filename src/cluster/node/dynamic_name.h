/* dist/dynamic.h - names for nodes that call this one and have none.
 *
 * Source: "Distributed Erlang", section "Dynamic Node Name". */
#ifndef DIST_DYNAMIC_H
#define DIST_DYNAMIC_H

#include <stdbool.h>

/* Replaces ESI_NODE_UNNAMED at the start of `name`. No other caller gets the same name while the calling
 * process, or a connection to that name, exists. False: no name is free, or there is no memory. Process
 * only. */
bool esi_dynamic_name_choose(char *name);

#endif
