/* cluster/epmd/server_addresses.h - chooses the addresses at which the port mapper in a node is served.
 *
 * If ERL_EPMD_ADDRESS is set, it lists the addresses other than loopback that may be used, as for epmd. Each
 * address that these functions return has the port of port mappers. Call from: processes. */
#ifndef CLUSTER_EPMD_SERVER_ADDRESSES_H
#define CLUSTER_EPMD_SERVER_ADDRESSES_H

#include "cluster/node/address.h"

/* Returns esi_epmd_local(), or 0.0.0.0 or :: if this node listens there. Only one program can listen at this
 * address, and that program is the port mapper. */
es_address esi_epmd_first_address(void);

/* Writes the loopback addresses that the port mapper serves besides esi_epmd_local(): 127.0.1.1 and ::1. */
void esi_epmd_loopback_addresses(struct esi_addresses *out);

/* Writes the addresses at which this node listens, except those three loopback addresses. */
void esi_epmd_node_addresses(struct esi_addresses *out);

/* Writes the addresses of this machine's interfaces at which a program listens at `port`, except the same
 * three. */
void esi_epmd_addresses_of(uint16_t port, struct esi_addresses *out);

#endif
