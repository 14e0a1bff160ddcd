// row: a state is used after: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "desk.h"
void client(desk_client_Open *s)
{
    desk_client_Open_send_Fill(s, es_new(form));
    desk_client_Open_send_Fill(s, es_new(form)); /* here */
}
