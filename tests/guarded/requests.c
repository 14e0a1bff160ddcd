/* requests.c - what becomes of the blocks that an HTTP request gets from malloc(). */
#include <engset.h>
#include <engset/http.h>
#include "expect.h"

static void *volatile block;
static es_pid handler;

/* Returns when the process of the request has exited. */
static void get(es_pid site, const char *path)
{
    char text[200];
    es_address address = {.length = 0};
    EXPECT_INT(es_listener_address(site, &address), ES_OK);
    const int fd = es_connect(&address, ES_INFINITY);
    const int size = snprintf(text, sizeof text, "GET %s HTTP/1.1\r\nHost: a\r\n\r\n", path);
    EXPECT_INT(es_write(fd, text, (size_t)size, ES_INFINITY), size);
    EXPECT(es_read(fd, text, sizeof text, ES_INFINITY) > 0);
    wait_for_end(handler);
    es_close(fd);
}

#define SITE .listener = {.address = "127.0.0.1:0"}, .request_ms = ES_INFINITY

/* ---- the metric of leaks ---- */

enum { ROUTE_COUNT = 36, NAMED_MAX = 31, LEAKED_BYTES = 1000 };

static void leaks(es_http *request)
{
    (void)request;
    handler = es_self();
    block = malloc(LEAKED_BYTES);
    es_exit(es_am_badarg);
}

#define ROUTE(path) \
    {               \
        path, leaks \
    }
#define SIX(path) \
    ROUTE(path "0"), ROUTE(path "1"), ROUTE(path "2"), ROUTE(path "3"), ROUTE(path "4"), ROUTE(path "5")
ES_HTTP(leaking, SITE, ES_ROUTES(SIX("/0"), SIX("/1"), SIX("/2"), SIX("/3"), SIX("/4"), SIX("/5")));

static long metric_of(const char *source)
{
    char series[100];
    snprintf(series, sizeof series, "engset_leaked_bytes_total{source=\"%s\"} ", source);
    const char *line = strstr(es_metrics_text(), series);
    return line ? atol(line + strlen(series)) : 0;
}

/* The table of sources lasts as long as the OS process, so no earlier test in this file may leak at a crash. */
REAL_STORY(routes_that_leak_when_the_table_is_full_share_one_series, 1, "")
{
    const es_pid site = es_start(&leaking, ES_NIL);
    for (int i = 0; i < ROUTE_COUNT; i++) {
        char path[8];
        snprintf(path, sizeof path, "/%d%d", i / 6, i % 6);
        get(site, path);
        EXPECT_INT(metric_of(path), i < NAMED_MAX ? LEAKED_BYTES : 0);
    }
    EXPECT_INT(metric_of("(other)"), (ROUTE_COUNT - NAMED_MAX) * LEAKED_BYTES);
    get(site, "/00");
    EXPECT_INT(metric_of("/00"), 2 * LEAKED_BYTES);
}

/* ---- the memory limit ---- */

enum { BLOCK_BYTES = 1 << 20, BLOCK_COUNT = 8 };

static void *volatile blocks[BLOCK_COUNT];
static bool has_allocated_all;

static void grows(es_http *request)
{
    handler = es_self();
    for (int i = 0; i < BLOCK_COUNT; i++)
        blocks[i] = malloc(BLOCK_BYTES);
    has_allocated_all = true;
    es_http_respond(request, 204, NULL, "");
}
ES_HTTP(limited, SITE, .memory_limit_bytes = BLOCK_COUNT / 2 * BLOCK_BYTES, ES_ROUTES({"/", grows}));

/* Its route finds the table of sources full. */
REAL_STORY(they_count_toward_its_memory_limit, 1, "")
{
    get(es_start(&limited, ES_NIL), "/");
    EXPECT(blocks[0] != NULL);
    EXPECT(!has_allocated_all);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
