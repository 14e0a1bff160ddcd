/* cluster/global/server.h - the process global_name_server, which other nodes call to lock, register and find
 * global names. */
#ifndef CLUSTER_GLOBAL_SERVER_H
#define CLUSTER_GLOBAL_SERVER_H

#include <engset/term.h>

/* The main function of global_name_server. It starts the locker and global_registrar, linked to itself. It
 * sends `ready` to the process `starter` before a node can connect. */
void esi_global_main(es_term starter);

#endif
