/* id_cost.c - for test_id_cost.py. `id_cost with|without N` serves N requests, with or without IDs. */
#include <engset.h>
#include <engset/http.h>

static void hello_get(es_http *request)
{
    es_http_respond(request, 200, "text/plain", "Hello, World!");
}

#define SITE .listener = {.address = "127.0.0.1:0"}, .request_ms = 100000, ES_ROUTES({"GET /", hello_get})
ES_HTTP(with, SITE, .before = es_http_identify);
ES_HTTP(without, SITE);

ES_MAIN(args, .schedulers = 1)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";
    char response[1000];
    const es_behaviour *site = strcmp(args.values[1], "with") == 0 ? &with : &without;
    es_address address;
    es_must(es_listener_address(es_start(site, 0), &address));
    const int fd = es_must(es_connect(&address, ES_INFINITY));
    for (long left = strtol(args.values[2], NULL, 10); left > 0; left--) {
        es_must(es_write(fd, request, sizeof request - 1, ES_INFINITY));
        const int64_t size = es_read(fd, response, sizeof response, ES_INFINITY);
        if (size <= 0 || response[size - 1] != '!')
            es_halt(1);
    }
    es_halt(0);
}
