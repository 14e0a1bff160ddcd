/* cluster/global/server.h - the process global_name_server, which other nodes call to lock, register and find
 * global names. */
#ifndef CLUSTER_GLOBAL_SERVER_H
#define CLUSTER_GLOBAL_SERVER_H

#include <engset/term.h>

/* The function of that process. It starts the others that global names need, and is linked to them. It sends
 * `ready` to the process `starter` before a node can connect. */
void esi_global_main(es_term starter);

#endif
