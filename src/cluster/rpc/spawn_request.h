/* cluster/rpc/spawn_request.h - processes that another node starts here. */
#ifndef CLUSTER_RPC_SPAWN_REQUEST_H
#define CLUSTER_RPC_SPAWN_REQUEST_H

#include "cluster/conn/dispatch.h"

/* Acts on {29, Ref, From, Leader, {Module, Function, Arity}, Options}: starts the process and answers.
 * Returns NULL, or what is wrong. Process only. */
const char *esi_spawn_requested(struct esi_peer *peer, es_term control, es_term arguments);

#endif
