/* cluster/rpc/spawn_request.h - starts a process at the request of another node. */
#ifndef CLUSTER_RPC_SPAWN_REQUEST_H
#define CLUSTER_RPC_SPAWN_REQUEST_H

#include "cluster/conn/dispatch.h"

/* Handles {29, Ref, From, Leader, {Module, Function, Arity}, Options}: starts the process and replies.
 * Returns NULL, or the text of an error. Process only. */
const char *esi_spawn_requested(struct esi_peer *peer, es_term control, es_term arguments);

#endif
