// gcc: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Werror=use-after-free
// clang: silent
// clang --analyze: .*unix.Malloc
#include "desk.h"
int client(desk_client_Open *s)
{
    form *filled = es_new(form);
    desk_client_Open_send_Fill(s, filled);
    return filled->number;
}
