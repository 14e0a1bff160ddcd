/* request.c - how many instructions does a request take in a new project? For bench/accept-instructions.
 *
 *     engset-instructions-request request N
 *
 * A client in the same node sends N requests over one connection. Each handler is guarded, and counts its malloc(). */
#include <engset.h>
#include <engset/http.h>

static void hello_get(es_http *request)
{
    es_http_respond(request, 200, "text/plain", "Hello, World!");
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:0"}, .request_ms = 100000, ES_ROUTES({"GET /", hello_get}));

ES_MAIN(args, .schedulers = 1)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";
    char response[256];
    es_address address;
    es_must(es_listener_address(es_start(&web, 0), &address));
    const int fd = es_connect(&address, ES_INFINITY);
    for (long i = strtol(args.values[2], NULL, 10); i > 0; i--) {
        es_must(es_write(fd, request, sizeof request - 1, ES_INFINITY));
        const int64_t size = es_read(fd, response, sizeof response, ES_INFINITY);
        if (size <= 0 || response[size - 1] != '!')
            es_halt(1);
    }
    es_halt(0);
}
