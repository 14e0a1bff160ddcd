/* client_address.c - prints the address of a connection's peer for the log. */
#include "listener/client_address.h"

#include <stdio.h>

struct esi_client_address esi_client_address(int fd, const struct esi_proxy_header *proxy)
{
    struct esi_client_address client = {""};
    char text[sizeof client.text - sizeof " ()"];
    es_address peer;
    if (proxy)
        peer = proxy->peer;
    else if (es_peer_address(fd, &peer) != ES_OK)
        return client;
    if (peer.storage.ss_family == AF_UNIX)
        return client;
    es_address_print(&peer, text, sizeof text);
    (void)snprintf(client.text, sizeof client.text, " (%s)", text); /* it fits */
    return client;
}
