// row: a message is sent in: -Wincompatible-(function-)?pointer-types
// gcc -fanalyzer: -Wincompatible-pointer-types
#include "tcp.h"
static void on_Connect(void *self, tcp_server_ConnResult *next, const tcp_Connect *m) { (void)self, (void)m; tcp_server_ConnResult_close(next); }
static void on_Close(void *self, const tcp_Close *m) { (void)self, (void)m; }
static void on_PEER_GONE(void *self) { (void)self; }
static void on_TIMEOUT(void *self, int64_t timeout_ms) { (void)self, (void)timeout_ms; }
void server(tcp_server_Ready *s)
{
    tcp_server_Ready_dispatch(s, NULL, on_Connect, on_PEER_GONE, on_Close, on_TIMEOUT); /* here */
}
