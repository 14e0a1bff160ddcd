/* http_cleanup_of_child.c - the cleanup of a slow linked child, or of its own child, precedes the response.
 *
 * Packages: engset-http */
#include <fcntl.h>
#include <sys/file.h>
#include "support/client.h"

enum { SLOW_MS = 400, STUCK_MS = 900 };

static atomic_bool is_slow, is_released, is_owned, is_saved;
static void (*child)(void);

static void save(void *unused)
{
    is_saved = true;
}

static void with_destructor(void)
{
    es_must(es_own(&is_saved, save));
    foreign_wait(&is_slow, &is_released);
}

static void with_descriptor(void)
{
    const int fd = open("lock", O_CREAT | O_RDWR, 0600);
    es_must(es_own_fd(fd));
    CHECK(flock(fd, LOCK_EX) == 0);
    foreign_wait(&is_slow, &is_released);
}

static void grandchild(void)
{
    es_must(es_own(&is_saved, save));
    is_owned = true;
    es_sleep(ES_INFINITY);
}

static void with_child(void)
{
    es_spawn_link(grandchild);
    AWAIT(is_owned);
    foreign_wait(&is_slow, &is_released);
    es_sleep(ES_INFINITY);
}

static void release_later(void)
{
    AWAIT(is_slow);
    es_sleep(SLOW_MS);
    is_released = true;
}

static void route(es_http *request)
{
    es_spawn_link(child);
    AWAIT(is_slow);
    es_http_respond(request, 200, "text/plain", "saved");
}
ES_HTTP(web, .listener = {.address = ADDRESS}, .request_ms = ES_INFINITY, ES_ROUTES({"/", route}));

static bool is_clean(void)
{
    if (child != with_descriptor)
        return is_saved;
    const int fd = open("lock", O_RDWR);
    const bool is_free = flock(fd, LOCK_EX | LOCK_NB) == 0;
    CHECK(close(fd) == 0);
    return is_free;
}

static void request_beside(void (*function)(void))
{
    child = function;
    is_slow = is_released = is_saved = false;
    es_spawn(release_later);
    const int64_t stuck_ns = es_deadline_in_ms(STUCK_MS);
    close(client_get("/", "", "saved"));
    CHECK(is_clean() || es_now_ns() >= stuck_ns); /* a stalled machine makes the child count as stuck */
    AWAIT(is_clean());
}

ES_MAIN(args)
{
    es_start_link(&web, 0);
    request_beside(with_destructor);
    request_beside(with_descriptor);
    request_beside(with_child);
    pass();
}
