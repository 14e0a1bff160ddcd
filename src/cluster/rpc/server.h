/* cluster/rpc/server.h - the server rex, by which other nodes call functions here. */
#ifndef CLUSTER_RPC_SERVER_H
#define CLUSTER_RPC_SERVER_H

#include <engset/term.h>

void esi_rpc_server_main(es_term unused);

/* This is esi_remote_hooks.tell_state. */
void esi_rpc_reply_state(es_term from, es_term state);

#endif
