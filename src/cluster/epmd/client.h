/* cluster/epmd/client.h - registers this node at a port mapper, and queries the ports of other nodes.
 *
 * Call from: processes. Source: "Erlang Distribution Protocol", section "EPMD Protocol". */
#ifndef CLUSTER_EPMD_CLIENT_H
#define CLUSTER_EPMD_CLIENT_H

#include <engset/port.h>

/* Returns the port of port mappers: ERL_EPMD_PORT in the environment, or 4369; 0 if the variable is
 * invalid. */
uint16_t esi_epmd_port(void);

/* Returns where the nodes of this host register: that port at 127.0.0.1, or at ::1 if the host has no
 * IPv4. */
es_address esi_epmd_local(void);

/* Registers this node, by its name without the host, and returns the connection that keeps it registered.
 * Writes the creation that the port mapper has assigned to `*creation`.
 *   ES_ETAKEN   another node has the name
 *   ES_ECLOSED  the port mapper has ended before it answered
 *   and the errors of es_connect() */
int64_t esi_epmd_register(const char *name, uint16_t port, bool is_hidden, uint32_t *creation,
                          int64_t deadline_ns);

/* Finds the port of a node at the host `address`, whose port is ignored. Returns it; ES_ENOTFOUND: there is
 * no such node; and the errors of es_connect(). */
int64_t esi_epmd_find(es_address address, const char *name, int64_t deadline_ns);

#endif
