// row: an object is read: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "post.h"
int client(post_client_Open *s, tcp_client_Ready *line)
{
    form *second = es_new(form);
    post_client_Sent_close(post_client_Open_send_Both(s, 0, es_new(form), second, line, 0));
    return second->number; /* here */
}
