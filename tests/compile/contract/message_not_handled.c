// row: a handler is missing: es_on_Close
// gcc -fanalyzer: es_on_Close
// clang --analyze: es_on_Close
#include "tcp.h"
void server(tcp_server_Ready *s)
{
    tcp_server_Ready_RECV(s, m) /* here */
        ES_ON(Connect, next) tcp_server_ConnResult_close(next);
        ES_ON(TIMEOUT)   return;
        ES_ON(PEER_GONE) return;
    ES_ON_END
}
