// gcc: silent
// gcc -fanalyzer: -Wanalyzer-null-argument
// clang: -Wnonnull
// clang --analyze: core.NonNullParamChecker
// gcc -Wall: -Wnonnull
#include "tcp.h"
static void on_Close(void *self, const tcp_Close *m) { (void)self, (void)m; }
static void on_PEER_GONE(void *self) { (void)self; }
static void on_TIMEOUT(void *self, int64_t timeout_ms) { (void)self, (void)timeout_ms; }
void server(tcp_server_Ready *s)
{
    tcp_server_Ready_dispatch(s, NULL, NULL, on_Close, on_PEER_GONE, on_TIMEOUT); /* here */
}
