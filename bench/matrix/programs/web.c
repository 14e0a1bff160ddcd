/* web.c - the HTTP server that peers/go/client.go loads. peers/go/web.go has the same routes. */
#include <engset.h>
#include <engset/http.h>
#include <engset/tls.h>
#include <stdlib.h>

enum { CHUNK_BYTES = 64 << 10 };

static char data[1 << 20];

static long count_of(es_http *request)
{
    return atol(es_http_param(request, "count"));
}

static void hello(es_http *request)
{
    es_http_respond(request, 200, "text/plain", "hello");
}

static void headers_get(es_http *request)
{
    static const char *const names[] = {"Authorization", "Accept", "Origin", "X-Tenant", "If-None-Match"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        es_http_header(request, names[i]);
    es_http_cookie(request, "session");
    hello(request);
}

static void drain(es_http *request)
{
    char *chunk = es_alloc(CHUNK_BYTES);
    while (es_must(es_http_try_read(request, chunk, CHUNK_BYTES)) > 0) {
    }
}

static void upload_post(es_http *request)
{
    drain(request);
    hello(request);
}

static void body_post(es_http *request)
{
    es_bin body;
    es_must(es_http_try_body(request, &body));
    hello(request);
}

static void form_post(es_http *request)
{
    const char *text;
    es_must(es_http_try_form(request, "text", &text));
    hello(request);
}

static void multipart_post(es_http *request)
{
    const es_http_upload *file;
    es_must(es_http_try_next_upload(request, &file));
    drain(request);
    es_must(es_http_try_next_upload(request, &file));
    hello(request);
}

static void bytes_get(es_http *request)
{
    const size_t count = (size_t)count_of(request);
    es_http_respond(request, 200, "text/plain", es_bytes(data, count < sizeof data ? count : sizeof data));
}

static void rows_get(es_http *request)
{
    es_must(es_http_try_begin(request, 200, "text/csv"));
    for (long left = count_of(request); left > 0; left--)
        es_must(es_http_try_write(request, "1234567,a row of an export,19.99,EUR,ok\n"));
}

static void file_get(es_http *request)
{
    es_http_respond_file(request, ".", "large.bin");
}

static es_answer echo_packet(int *self, es_bin message)
{
    (void)self;
    es_must(es_websocket_is_text() ? es_websocket_text(message) : es_websocket_binary(message));
    return es_ok();
}
ES_SERVER(echo, int, .packet = echo_packet);

static void socket_get(es_http *request)
{
    es_http_respond_websocket(request, &echo, 0);
}

static es_answer ticker_init(int *self, es_term count)
{
    (void)self;
    es_send(es_self(), count);
    return es_ok();
}

/* The message is the number of events that are left. Each callback sends one, as that of a subscriber does. */
static es_answer ticker_info(int *self, es_term message)
{
    int64_t left;
    (void)self;
    if (!es_match(message, &left))
        return es_unknown(message);
    if (left == 0)
        return es_stop(es_am_normal);
    es_must(es_http_event("price", NULL, "{\"symbol\":\"ACME\",\"price\":19.99}"));
    es_send(es_self(), left - 1);
    return es_ok();
}
ES_SERVER(ticker, int, .init = ticker_init, .info = ticker_info);

static void events_get(es_http *request)
{
    es_http_respond_events(request, &ticker, count_of(request));
}

/* clang-format off */
#define ROUTE(n)      {"GET /api/v1/kind" #n "/{id}/parts", hello}
#define ROUTES_10(n)  ROUTE(n##0), ROUTE(n##1), ROUTE(n##2), ROUTE(n##3), ROUTE(n##4), \
                      ROUTE(n##5), ROUTE(n##6), ROUTE(n##7), ROUTE(n##8), ROUTE(n##9)
#define ROUTES_100(n) ROUTES_10(n##0), ROUTES_10(n##1), ROUTES_10(n##2), ROUTES_10(n##3), ROUTES_10(n##4), \
                      ROUTES_10(n##5), ROUTES_10(n##6), ROUTES_10(n##7), ROUTES_10(n##8), ROUTES_10(n##9)
#define COMMON_ROUTES                    \
    {"GET /hello", hello},               \
    {"GET /headers", headers_get},       \
    {"POST /upload", upload_post},       \
    {"POST /body", body_post},           \
    {"POST /form", form_post},           \
    {"POST /multipart", multipart_post}, \
    {"GET /bytes/{count}", bytes_get},   \
    {"GET /rows/{count}", rows_get},     \
    {"GET /file", file_get},             \
    {"GET /socket", socket_get},         \
    {"GET /events/{count}", events_get}
/* clang-format on */

ES_HTTP(plain, .listener = {.setting = "plain"},
        ES_ROUTES(COMMON_ROUTES, ROUTES_100(1), ROUTES_100(2), ROUTES_100(3), ROUTES_100(4), ROUTES_100(5)));
ES_HTTP(logged, .listener = {.setting = "logged"}, .has_access_log = true, ES_ROUTES(COMMON_ROUTES));
ES_HTTP(secure,
        .listener = {.setting = "secure",
                     ES_LISTENER_TLS(.certificate_file = "cert.pem", .key_file = "key.pem")},
        ES_ROUTES(COMMON_ROUTES));
ES_SUPERVISOR(root, ES_CHILDREN({.id = "logged", ES_START(logged)}, {.id = "secure", ES_START(secure)},
                                {.id = "plain", ES_START(plain)}));
ES_APPLICATION(bench, .supervisor = &root);
ES_APPLICATION_MAIN(bench);
