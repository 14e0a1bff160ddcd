/* websocket_hang.c - a WebSocket server is killed if its callback hangs after the client has left.
 *
 * Packages: engset-http
 * Logged: Let another process do such work */
#include "support/client.h"

static _Atomic(uint64_t) worker_id;

static es_answer worker_packet(int *self, es_bin bytes)
{
    worker_id = es_self().id;
    es_sleep(ES_INFINITY);
    return es_ok();
}
ES_SERVER(worker, int, .packet = worker_packet);

static void route(es_http *request)
{
    es_http_respond_websocket(request, &worker, 0);
}
ES_HTTP(web, .listener = {.address = ADDRESS}, .client_ms = 1000, .keep_alive_ms = 60000,
        .request_ms = ES_INFINITY, ES_ROUTES({"/", route}));

ES_MAIN(args)
{
    es_start_link(&web, 0);
    const int fd = client_send_message();
    AWAIT(worker_id);
    close(fd);
    AWAIT(!es_is_alive((es_pid){.id = worker_id}));
    pass();
}
