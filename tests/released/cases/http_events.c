/* http_events.c - a server mixes its own output with events.
 *
 * Packages: engset-http */
#include "support/client.h"

static es_answer ticker_init(int *self, es_term args)
{
    es_connection_write("retry: 500\n\n");
    es_http_event("tick", "1", "one");
    return es_ok();
}
ES_SERVER(ticker, int, .init = ticker_init);

static void route(es_http *request)
{
    es_http_respond_events(request, &ticker, 0);
}
ES_HTTP(web, .listener = {.address = ADDRESS}, ES_ROUTES({"/", route}));

ES_MAIN(args)
{
    es_start_link(&web, 0);
    close(client_get("/", "", "retry: 500\n\n"));
    close(client_get("/", "", "event: tick\nid: 1\ndata: one\n\n"));
    pass();
}
