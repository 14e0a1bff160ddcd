// row: a handler is missing: tcp_server_Ready_dispatch|6.*5
// gcc -fanalyzer: tcp_server_Ready_dispatch|6.*5
// clang --analyze: tcp_server_Ready_dispatch|6.*5
#include "tcp.h"
static void on_Connect(void *self, tcp_server_ConnResult *next, const tcp_Connect *m) { (void)self, (void)m; tcp_server_ConnResult_close(next); }
static void on_Close(void *self, const tcp_Close *m) { (void)self, (void)m; }
static void on_PEER_GONE(void *self) { (void)self; }
void server(tcp_server_Ready *s)
{
    tcp_server_Ready_dispatch(s, NULL, on_Connect, on_Close, on_PEER_GONE); /* here */
}
