// row: a handler is missing: es_on_PEER_GONE
// gcc -fanalyzer: es_on_PEER_GONE
// clang --analyze: es_on_PEER_GONE
#include "tcp.h"
void server(tcp_server_Connected *s)
{
    tcp_server_Connected_RECV(s, m) /* here */
        ES_ON(Close) return;
    ES_ON_END
}
