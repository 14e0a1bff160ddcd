/* cluster/node/address.h - compares, resolves and probes Internet addresses, and accepts connections. */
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

/* Returns true if the list contains the address. Ports are ignored. */
bool esi_addresses_have(const struct esi_addresses *list, const es_address *address);

/* Appends the address, unless the list has it or is full. */
void esi_addresses_add(struct esi_addresses *list, const es_address *address);

/* Resolves `host`, a name or a numeric address. IPv4 addresses come first, since Erlang nodes listen only
 * there by default. A pod's name that has no record stands for the address in it: the DNS of Kubernetes need
 * not have such records. ES_ENOTFOUND, and the errors of es_resolve(). Process only. */
es_err esi_addresses_of_host(const char *host, struct esi_addresses *out, int64_t deadline_ns);

/* Parses a numeric address without a port. Returns false if `host` is not one. */
bool esi_address_from_digits(const char *host, es_address *out);

/* As es_accept(), but waits until there is memory and a descriptor. ES_ECLOSED: the listener is closed. */
int64_t esi_accept(int listener, es_address *peer);

/* Returns true for 127.0.0.0/8 and ::1. */
bool esi_address_is_loopback(const es_address *address);

/* Returns true for the wildcard addresses 0.0.0.0 and ::. */
bool esi_address_is_any(const es_address *address);

/* Binds a socket to the address, and closes it. Returns 0, or errno: EADDRINUSE if a program listens there,
 * EADDRNOTAVAIL if this machine does not have the address. */
int esi_address_probe(const es_address *address);

/* Compares two addresses. Ports are ignored. */
bool esi_address_is_same_host(const es_address *a, const es_address *b);

#endif
