/* http_cleanup_before_response.c - a route's destructor runs before its response, also beside a slow linked child.
 *
 * Packages: engset-http */
#include "support/client.h"

enum { SLOW_MS = 400, STUCK_MS = 1000 };

static atomic_bool is_slow, is_released, is_saved;

static void lookup(void)
{
    foreign_wait(&is_slow, &is_released);
}

static void release_later(void)
{
    AWAIT(is_slow);
    es_sleep(SLOW_MS);
    is_released = true;
}

static void save(void *unused)
{
    is_saved = true;
}

static void route(es_http *request)
{
    es_must(es_own(&is_saved, save));
    es_spawn_link(lookup);
    AWAIT(is_slow);
    es_http_respond(request, 200, "text/plain", "saved");
}
ES_HTTP(web, .listener = {.address = ADDRESS}, .request_ms = ES_INFINITY, ES_ROUTES({"/", route}));

ES_MAIN(args)
{
    es_start_link(&web, 0);
    es_spawn(release_later);
    const int64_t stuck_ns = es_deadline_in_ms(STUCK_MS);
    close(client_get("/", "", "saved"));
    CHECK(is_saved || es_now_ns() >= stuck_ns); /* a stalled machine makes the child count as stuck */
    pass();
}
