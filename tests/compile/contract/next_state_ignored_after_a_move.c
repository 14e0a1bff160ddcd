// row: the next state: -Wunused-result
#include "post.h"
void client(post_client_Open *s, form *first, form *second, tcp_client_Ready *line)
{
    post_client_Open_send_Both(s, 1, first, second, line, 2); /* here */
}
