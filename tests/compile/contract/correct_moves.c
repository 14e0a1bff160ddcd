// all: silent
#include <engset.h>
#include "post.h"
#include "screen.h"
void client(post_client_Open *s, tcp_client_Ready *line);
void client(post_client_Open *s, tcp_client_Ready *line)
{
    form *first = es_new(form), *second = es_new(form);
    post_client_Sent_close(post_client_Open_send_Both(s, first->number, first, second, line, first->number));
}
void newer_client(large_post_client_Open *s, form *filled);
void newer_client(large_post_client_Open *s, form *filled)
{
    large_post_client_Open_SEND_One(s, filled->number, filled, (post_point){filled->number, 2})
        ES_ON(SENT)                return;
        ES_ON(NOT_SUPPORTED, same) large_post_client_Open_close(same); es_free(filled);
    ES_ON_END
}
void draw(es_pid *servers, void *channel);
void draw(es_pid *servers, void *channel)
{
    page *rest = es_chan_give(channel, es_new(page));
    if (rest)
        screen_draw(servers[rest->lines], rest);
}
