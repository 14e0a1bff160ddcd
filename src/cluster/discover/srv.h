/* cluster/discover/srv.h - finds the hosts of a service by its SRV records. */
#ifndef CLUSTER_DISCOVER_SRV_H
#define CLUSTER_DISCOVER_SRV_H

#include <engset/base.h>
#include <netinet/in.h>

enum { ESI_HOST_BYTES = 256 };

/* Asks for the SRV records of `service`, which the search list of resolv.conf may complete, and calls `found`
 * for each. Errors as es_resolve(). Process only. */
es_err esi_srv_hosts(const char *service, void (*found)(void *state, const char *host, uint16_t port),
                     void *state);

/* The name server that is asked; sin_family 0: that of the system. Tests set it. */
extern struct sockaddr_in esi_srv_server;

#endif
