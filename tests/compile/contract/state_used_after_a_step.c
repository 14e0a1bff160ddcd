// row: a state is used after: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "tcp.h"
void client(tcp_client_Ready *s)
{
    tcp_client_ConnResult *asked = tcp_client_Ready_send_Connect(s, 1, 80);
    tcp_client_Ready_close(s); /* here */
    tcp_client_ConnResult_close(asked);
}
