/* cluster/epmd/server.h - Erlang's port mapper, for a host on which no epmd runs.
 *
 * It maps the names of the nodes of this host to their ports. One node of the host keeps the names, and that
 * node may listen only at loopback. So each node ensures that its own addresses are served: if no other node
 * listens there, it does, and forwards the queries as a proxy.
 *
 * Call from: processes. Source: "Erlang Distribution Protocol", section "EPMD Protocol". */
#ifndef CLUSTER_EPMD_SERVER_H
#define CLUSTER_EPMD_SERVER_H

#include <engset/term.h>
#include "cluster/node/address.h"

/* No node can have this name. A query for it succeeds at this port mapper and fails at epmd. */
#define ESI_EPMD_MARK "@engset"

/* The main function of the port mapper's process. `fd` is its listener, which the process owns. When the
 * process is killed, its connections end. */
void esi_epmd_server_main(es_term fd);

/* Processes that serve one address each. */
struct esi_epmd_listeners {
    int count;
    es_pid pids[ESI_ADDRESSES_MAX];
};

/* Starts a process for each address that this machine has, linked to the caller. On return the process serves
 * the address; if another program does, the process takes over when that program ends. `is_proxy`: another
 * node keeps the names. Without memory the caller exits with `system_limit`. */
void esi_epmd_listeners_start(const struct esi_addresses *addresses, bool is_proxy,
                              struct esi_epmd_listeners *out);

/* Ends the processes. Afterwards their ports are free. */
void esi_epmd_listeners_stop(struct esi_epmd_listeners *listeners);

#endif
