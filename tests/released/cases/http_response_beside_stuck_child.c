/* http_response_beside_stuck_child.c - a route gives up on a linked child. Its response does not wait for the second
 * after which the node logs a stuck child.
 *
 * Packages: engset-http
 * Not logged: a linked child has not stopped yet */
#include "support/client.h"

static atomic_bool is_stuck, is_released;

static void lookup(void)
{
    foreign_wait(&is_stuck, &is_released);
}

static void route(es_http *request)
{
    es_spawn_link(lookup);
    AWAIT(is_stuck);
    es_http_respond(request, 200, "text/plain", "no result");
}
ES_HTTP(web, .listener = {.address = ADDRESS}, .request_ms = ES_INFINITY, ES_ROUTES({"/", route}));

ES_MAIN(args)
{
    es_start_link(&web, 0);
    close(client_get("/", "", "no result"));
    is_released = true;
    pass();
}
