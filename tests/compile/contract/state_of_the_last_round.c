// row: an old state
// gcc -fanalyzer: -Wanalyzer-double-free
// clang --analyze: unix.Malloc
#include "tcp.h"
void server(tcp_server_Ready *s)
{
    for (;;) {
        tcp_server_Ready_RECV(s, m)
            ES_ON(Connect, next) tcp_server_Ready_close(tcp_server_ConnResult_send_CouldNot(next, 1));
            ES_ON(Close)         return;
            ES_ON(TIMEOUT)       return;
            ES_ON(PEER_GONE)     return;
        ES_ON_END
    }
}
