/* cluster/epmd/server.h - Erlang's port mapper, for a host on which no epmd runs.
 *
 * It tells other nodes at which port a node of this host listens. One node of the host keeps the names. A
 * loopback node may be that one, and listens at no other address. So each node sees to it that its own
 * addresses are served: if no other node listens there, it does, and passes the questions on as a proxy.
 *
 * Call from: processes. Source: "Erlang Distribution Protocol", section "EPMD Protocol". */
#ifndef CLUSTER_EPMD_SERVER_H
#define CLUSTER_EPMD_SERVER_H

#include <engset/term.h>
#include "cluster/node/address.h"

/* This port mapper finds a node of this name, which no node can have. epmd does not. */
#define ESI_MAPPER_MARK "@engset"

/* The function of the port mapper's process. `fd` is its listener, which the process owns. When the process
 * is killed, its connections end. */
void esi_mapper_main(es_term fd);

/* Processes that serve one address each. */
struct esi_mapper_listeners {
    int count;
    es_pid pids[ESI_ADDRESSES_MAX];
};

/* Starts a process for each address that this machine has, linked to the caller. The address is served when
 * this returns, or by another program: the process then takes over when that one ends. `is_proxy`: another
 * node keeps the names. Without memory the caller exits with `system_limit`. */
void esi_mapper_listeners_start(const struct esi_addresses *addresses, bool is_proxy,
                                struct esi_mapper_listeners *out);

/* Ends the processes. Afterwards their ports are free. */
void esi_mapper_listeners_stop(struct esi_mapper_listeners *listeners);

#endif
