/* cluster/node/address.h - Internet addresses, and who connects to one. */
#ifndef CLUSTER_NODE_ADDRESS_H
#define CLUSTER_NODE_ADDRESS_H

#include <engset/port.h>

uint16_t esi_address_port(const es_address *address);
void esi_address_set_port(es_address *address, uint16_t port);

enum { ESI_ADDRESSES_MAX = 16 };

/* Addresses of one host. No two are the same. */
struct esi_addresses {
    int count;
    es_address all[ESI_ADDRESSES_MAX];
};

/* Has the list this address, whatever the ports? */
bool esi_addresses_have(const struct esi_addresses *list, const es_address *address);

/* Appends the address, unless the list has it or is full. */
void esi_addresses_add(struct esi_addresses *list, const es_address *address);

/* Finds the addresses of a host, which may be written as one. Those of IPv4 come first, since Erlang nodes
 * listen only there by default. ES_ENOTFOUND, and the errors of es_resolve(). Process only. */
es_err esi_addresses_of_host(const char *host, struct esi_addresses *out, int64_t deadline_ns);

/* Reads an address in digits, without a port. False: `host` is none. */
bool esi_address_from_digits(const char *host, es_address *out);

/* As es_accept(), but waits until there is memory and a descriptor. ES_ECLOSED: the listener is closed. */
int64_t esi_accept(int listener, es_address *peer);

/* Is it an address by which a machine reaches only itself? */
bool esi_address_is_loopback(const es_address *address);

/* Is it 0.0.0.0 or ::, which stand for all addresses? */
bool esi_address_is_any(const es_address *address);

/* Binds a socket to the address, and closes it. Returns 0, or errno: EADDRINUSE if a program listens there,
 * EADDRNOTAVAIL if this machine does not have the address. */
int esi_address_probe(const es_address *address);

/* Do both have the same address, whatever their ports? */
bool esi_address_is_same_host(const es_address *a, const es_address *b);

#endif
