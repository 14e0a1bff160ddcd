// row: an old state
// gcc -fanalyzer: silent
// clang --analyze: unix.Malloc
#include "tcp.h"
struct caller { tcp_client_Ready *ready; };
void client(struct caller *c)
{
    tcp_client_ConnResult_close(tcp_client_Ready_send_Connect(c->ready, 1, 80));
    tcp_client_Ready_close(c->ready);
}
