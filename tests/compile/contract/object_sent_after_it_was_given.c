// row: an object is given twice: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "desk.h"
void client(desk_client_Open *s, es_pid other, form *filled)
{
    es_give(other, filled);
    desk_client_Open_send_Fill(s, filled); /* here */
}
