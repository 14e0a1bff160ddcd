// gcc: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Werror=use-after-free
// clang: silent
// clang --analyze: .*unix.Malloc
#include "tcp.h"
void server(tcp_server_Connected *s)
{
    tcp_server_Connected_close(s);
    tcp_server_Connected_RECV(s, m)
        ES_ON(Close)     return;
        ES_ON(PEER_GONE) return;
    ES_ON_END
}
