// row: an object is read: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "desk.h"
int client(desk_client_Open *s)
{
    form *filled = es_new(form);
    desk_client_Open_send_Fill(s, filled);
    return filled->number; /* here */
}
