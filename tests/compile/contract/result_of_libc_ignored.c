// gcc -O2 -D_FORTIFY_SOURCE=2: warning: -Wunused-result
// clang -O2 -D_FORTIFY_SOURCE=2: warning: -Wunused-result
#include <unistd.h>
#include "desk.h"
void client(tcp_client_Ready *s)
{
    es_free(es_new(form));
    write(1, "before", 6); /* here */
    tcp_client_ConnResult_close(tcp_client_Ready_send_Connect(s, __extension__({ write(1, "inside", 6); 1; }), 80));
    write(1, "after", 5);
}
