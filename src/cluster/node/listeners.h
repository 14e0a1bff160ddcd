/* cluster/node/listeners.h - chooses the addresses at which this node listens, and opens a listener at
 * each. */
#ifndef CLUSTER_NODE_LISTENERS_H
#define CLUSTER_NODE_LISTENERS_H

#include "cluster/node/address.h"

/* All listeners have the same port, since a port mapper stores one port for each node. */
struct esi_listeners {
    int count;
    int fds[ESI_ADDRESSES_MAX];
    uint16_t port;
};

/* Listens at each address of `host` that this machine has; at those of `listen_address`, unless that is "".
 * `port` 0: any free port. Sets `addresses` and `is_wide` of esi_self(). The caller owns the listeners.
 *   ES_EINVAL  other hosts would reach the node in clear text, and its options do not allow that
 *   and the errors of es_resolve() and es_listen()
 *
 * Process only. */
es_err esi_listeners_open(const char *host, const char *listen_address, uint16_t port, int64_t deadline_ns,
                          struct esi_listeners *out);

#endif
