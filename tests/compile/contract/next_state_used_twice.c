// row: a state is used after: -Wuse-after-free
// gcc -fanalyzer -DES_NO_STRICT: -Wanalyzer-double-free
// clang --analyze: unix.Malloc
#include "tcp.h"
void server(tcp_server_Ready *s)
{
    tcp_server_Ready_RECV(s, m)
        ES_ON(Connect, next) tcp_server_ConnResult_close(next); tcp_server_ConnResult_close(next); /* here */
        ES_ON(Close)         return;
        ES_ON(TIMEOUT)       return;
        ES_ON(PEER_GONE)     return;
    ES_ON_END
}
