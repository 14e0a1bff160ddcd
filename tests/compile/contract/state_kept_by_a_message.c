// row: a state is used after: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "desk.h"
void client(desk_client_Open *s, tcp_client_Ready *line)
{
    desk_client_Open_send_Take(s, line);
    tcp_client_Ready_close(line); /* here */
}
