// gcc: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Werror=use-after-free
// clang: silent
// clang --analyze: .*unix.Malloc
#include "desk.h"
void client(desk_client_Open *s, tcp_client_Ready *line)
{
    desk_client_Open_send_Take(s, line);
    tcp_client_Ready_close(line);
}
