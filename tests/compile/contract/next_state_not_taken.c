// row: a handler is missing: es_on_Connect_and_next
// gcc -fanalyzer: es_on_Connect_and_next
// clang --analyze: es_on_Connect_and_next
#include "tcp.h"
void server(tcp_server_Ready *s)
{
    tcp_server_Ready_RECV(s, m) /* here */
        ES_ON(Connect)   return;
        ES_ON(Close)     return;
        ES_ON(TIMEOUT)   return;
        ES_ON(PEER_GONE) return;
    ES_ON_END
}
