/* port/resolve.h - what the lookups of es_resolve() and of code that cooperates have in common. */
#ifndef PORT_RESOLVE_H
#define PORT_RESOLVE_H

#include <netdb.h>

/* Copies a result of getaddrinfo(3). The caller frees `*out` with freeaddrinfo(3). Returns 0, or EAI_MEMORY and
 * `*out` is NULL. Any thread. */
int esi_addrinfo_copy(const struct addrinfo *list, struct addrinfo **out);

#endif
