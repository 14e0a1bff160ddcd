// row: the next state: -Wunused-result
// gcc -O2 -D_FORTIFY_SOURCE=2 -DES_NO_STRICT: warning: -Wunused-result
// clang -O2 -D_FORTIFY_SOURCE=2 -DES_NO_STRICT: warning: -Wunused-result
// gcc -fanalyzer: -Wunused-result
// clang --analyze: unix.Malloc
#include "tcp.h"
void client(tcp_client_Ready *s)
{
    tcp_client_Ready_send_Connect(s, 1, 80); /* here */
}
