// gcc: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Werror=use-after-free
// clang: silent
// clang --analyze: .*unix.Malloc
#include "desk.h"
void client(desk_client_Open *s)
{
    desk_client_Open_send_Fill(s, es_new(form));
    desk_client_Open_send_Fill(s, es_new(form));
}
