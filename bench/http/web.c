/* web.c - how many requests and pushes does libengset-http serve, and in how much memory? It is the server that
 * scripts/bench-http measures. ../peers/go/http/main.go has the same routes. */
#include <engset.h>
#include <engset/http.h>

ES_ATOMS(room, push);

enum { PIECE_BYTES = 64 << 10, DOWNLOAD_BYTES = 1 << 30 };

static void plaintext_get(es_http *request)
{
    es_http_respond(request, 200, "text/plain", "hello, world");
}

static es_answer member_init(int *self, es_term args)
{
    (void)self, (void)args;
    es_must(es_registry_join(room, 0, es_nil()));
    return es_ok();
}

static es_answer member_info(int *self, es_term message)
{
    es_bin text;
    (void)self;
    if (!es_match(message, ES_TUPLE(push, &text)))
        return es_unknown(message);
    es_websocket_text(text);
    return es_ok();
}
ES_SERVER(member_server, int, .init = member_init, .info = member_info);

static void socket_get(es_http *request)
{
    es_http_respond_websocket(request, &member_server, 0);
}

static void push_post(es_http *request)
{
    es_bin text;
    if (es_http_try_body(request, &text) != ES_OK)
        return;
    es_registry_send(room, 0, ES_TUPLE(push, text));
    es_http_respond(request, 204, NULL, "");
}

static void data_put(es_http *request)
{
    char *piece = es_alloc(PIECE_BYTES);
    while (es_http_try_read(request, piece, PIECE_BYTES) > 0) {
    }
    es_http_respond(request, 204, NULL, "");
}

static void data_get(es_http *request)
{
    const es_bin piece = es_bytes(es_alloc(PIECE_BYTES), PIECE_BYTES);
    es_err error = es_http_try_begin(request, 200, "application/octet-stream");
    for (int i = 0; error == ES_OK && i < DOWNLOAD_BYTES / PIECE_BYTES; i++)
        error = es_http_try_write(request, piece);
}

static void file_get(es_http *request)
{
    es_http_respond_file(request, ".", es_http_param(request, "name"));
}

static void rows_get(es_http *request)
{
    enum { ROWS = 1000 };
    es_err error = es_http_try_begin(request, 200, "text/csv");
    for (int i = 0; error == ES_OK && i < ROWS; i++)
        error = es_http_try_write(request, "1234567,a row of an export,19.99,EUR,ok\n");
}

ES_HTTP(web, .listener = {.setting = "listen", .max_connections = ES_INFINITY},
        ES_ROUTES({"GET /plaintext", plaintext_get}, {"GET /socket", socket_get}, {"POST /push", push_post},
                  {"PUT /data", data_put}, {"GET /data", data_get}, {"GET /files/{name}", file_get},
                  {"GET /export", rows_get}));
ES_SUPERVISOR(root, ES_CHILDREN({.id = "web", ES_START(web)}));
ES_APPLICATION(bench, .supervisor = &root);
ES_APPLICATION_MAIN(bench);
