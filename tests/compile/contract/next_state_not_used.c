// row: an object or a state is forgotten
// gcc -fanalyzer (-I): -Wanalyzer-malloc-leak
// clang --analyze: unix.Malloc
// gcc -Wall: -Wunused-variable
#include "tcp.h"
void server(tcp_server_Ready *s)
{
    tcp_server_Ready_RECV(s, m)
        ES_ON(Connect, next) return; /* here */
        ES_ON(Close)         return;
        ES_ON(TIMEOUT)       return;
        ES_ON(PEER_GONE)     return;
    ES_ON_END
}
