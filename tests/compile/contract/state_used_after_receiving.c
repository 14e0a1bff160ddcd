// row: a state is used after: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "tcp.h"
void server(tcp_server_Connected *s)
{
    tcp_server_Connected_RECV(s, m)
        ES_ON(Close)     tcp_server_Connected_close(s); /* here */
        ES_ON(PEER_GONE) return;
    ES_ON_END
}
