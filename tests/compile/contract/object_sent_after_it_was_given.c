// gcc: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Werror=use-after-free
// clang: silent
// clang --analyze: .*unix.Malloc
#include "desk.h"
void client(desk_client_Open *s, es_pid other, form *filled)
{
    es_give(other, filled);
    desk_client_Open_send_Fill(s, filled);
}
