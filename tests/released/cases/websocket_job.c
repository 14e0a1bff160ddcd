/* websocket_job.c - a WebSocket callback finishes its job long after the client has left.
 *
 * Changed: A binary of 0.4.0
 * Only: 0.4.0
 * Packages: engset-http */
#include "support/client.h"

enum { CLIENT_MS = 1000, JOB_MS = 4 * CLIENT_MS };

static _Atomic(uint64_t) worker_id;
static atomic_bool is_saved;

static es_answer worker_packet(int *self, es_bin bytes)
{
    worker_id = es_self().id;
    es_sleep(JOB_MS);
    is_saved = true;
    return es_ok();
}
ES_SERVER(worker, int, .packet = worker_packet);

static void route(es_http *request)
{
    es_http_websocket(request, &worker, 0);
}
ES_HTTP(web, .listener = {.address = ADDRESS}, .client_ms = CLIENT_MS, .request_ms = ES_INFINITY,
        ES_ROUTES({"/", route}), IF_RECOMPILED(.finishes_callbacks = true, .keep_alive_ms = 60000));

ES_MAIN(args)
{
    es_start_link(&web, 0);
    const int fd = client_send_message();
    AWAIT(worker_id);
    close(fd);
    AWAIT(!es_is_alive((es_pid){.id = worker_id}));
    CHECK(is_saved);
    pass();
}
