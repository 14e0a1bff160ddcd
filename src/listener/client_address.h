/* listener/client_address.h - names a client in a warning. */
#ifndef LISTENER_CLIENT_ADDRESS_H
#define LISTENER_CLIENT_ADDRESS_H

#include "listener/proxy_header.h"

/* " (127.0.0.1:50000)", or "" if the client has no address or has reset the connection. */
struct esi_client_address {
    char text[80];
};

/* `proxy` is the PROXY header of `fd`, or NULL. Call from: a process, outside the runtime. */
struct esi_client_address esi_client_address(int fd, const struct esi_proxy_header *proxy);

#endif
