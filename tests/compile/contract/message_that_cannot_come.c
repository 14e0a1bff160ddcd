// row: a handler is missing: es_on_Connect.*-Wunused-label
// gcc -fanalyzer: -Wunused-label
// clang --analyze: silent
#include "tcp.h"
void server(tcp_server_Connected *s)
{
    tcp_server_Connected_RECV(s, m)
        ES_ON(Close)     return;
        ES_ON(Connect)   return; /* here */
        ES_ON(PEER_GONE) return;
    ES_ON_END
}
