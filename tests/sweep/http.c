/* http.c - the sweep over engset/http.h. An allocation fails during a whole connection: in the client, the listener,
 * the connection or the request. The listener then serves the next client, or has ended with system_limit. */
#include <engset/http.h>
#include "expect.h"
#include "sweep.h"

static void (*action)(es_http *request);
static void (*stream_action)(void);

static es_answer stream_init(int *self, es_term args)
{
    (void)self, (void)args;
    stream_action();
    return es_stop(es_am_normal);
}
ES_SERVER(stream_server, int, .init = stream_init);

static void route_any(es_http *request)
{
    action(request);
    es_http_respond(request, 200, NULL, "");
}
ES_HTTP(door, .listener = {.address = "127.0.0.1:0", .max_total_queued_bytes = 1 << 20},
        ES_ROUTES({"/{name}", route_any}));

#define HEAD "GET /a?b=c HTTP/1.1\r\nHost: a\r\nCookie: d=e\r\nConnection: close, upgrade\r\n"
static const char with_body[] = HEAD "Content-Type: application/x-www-form-urlencoded\r\n"
                                     "Transfer-Encoding: chunked\r\n\r\n3\r\nf=g\r\n0\r\n\r\n";
static const char handshake[] = HEAD "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                                     "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";

/* True: an answer has come, and it is no failure of the server. */
static bool is_served(es_pid listener, const char *request)
{
    es_address at;
    char answer[1024] = "";
    size_t size = 0;
    const int fd = es_listener_address(listener, &at) == ES_OK ? es_connect(&at, ES_INFINITY) : -1;
    int64_t count = fd >= 0 ? es_write(fd, request, strlen(request), ES_INFINITY) : 0;
    while (count > 0) {
        count = es_read(fd, answer + size, sizeof answer - 1 - size, ES_INFINITY);
        size += count > 0 ? (size_t)count : 0;
    }
    es_close(fd);
    es_sleep(1);
    return strstr(answer, "\r\n\r\n") && strncmp(answer, "HTTP/1.1 5", strlen("HTTP/1.1 5")) != 0;
}

static void serve(void (*function)(es_http *request), const char *request)
{
    es_ref monitor;
    const es_pid listener = es_start_monitor(&monitor, &door, 0);
    action = function;
    EXPECT(TRY(is_served(listener, request)) || !had_memory());
    if (is_served(listener, request))
        EXPECT(es_stop_process(listener, es_am_normal, ES_INFINITY) == ES_OK &&
               got_down(monitor, listener, es_am_normal));
    else
        EXPECT(!had_memory() && got_down(monitor, listener, es_am_system_limit));
}

/* The metrics keep their series. */
#define SWEEP_ROUTE(name, flags, call)          \
    static void action_##name(es_http *request) \
    {                                           \
        (void)request;                          \
        call;                                   \
    }                                           \
    SWEEP(name, KEEPS_BLOCKS | (flags))         \
    {                                           \
        serve(action_##name, with_body);        \
    }

#define SWEEP_STREAM(name, open, call)          \
    static void stream_##name(void)             \
    {                                           \
        call;                                   \
    }                                           \
    static void action_##name(es_http *request) \
    {                                           \
        stream_action = stream_##name;          \
        open(request, &stream_server, "args");  \
    }                                           \
    SWEEP(name, KEEPS_BLOCKS)                   \
    {                                           \
        serve(action_##name, handshake);        \
    }

static void try_write_and_end(es_http *request)
{
    if (es_http_try_begin(request, 200, NULL) == ES_OK)
        EXPECT(es_http_try_write(request, ES_BINARY("a", "b")) != ES_ELIMIT);
    es_exit(es_am_shutdown);
}

SWEEP_ROUTE(esi_http_prepare, 0, (void)0)
SWEEP_ROUTE(esi_http_main, 0, (void)0)
SWEEP_ROUTE(esi_http_request_run, 0, (void)0)
SWEEP_ROUTE(es_http_method, 0, EXPECT_TEXT(es_http_method(request), "GET"))
SWEEP_ROUTE(es_http_path, 0, EXPECT_TEXT(es_http_path(request), "/a"))
SWEEP_ROUTE(es_http_param, 0, EXPECT_TEXT(es_http_param(request, "name"), "a"))
SWEEP_ROUTE(es_http_query, 0, EXPECT_TEXT(es_http_query(request, "b"), "c"))
SWEEP_ROUTE(es_http_header, 0, EXPECT_TEXT(es_http_header(request, "host"), "a"))
SWEEP_ROUTE(es_http_cookie, 0, EXPECT_TEXT(es_http_cookie(request, "d"), "e"))
SWEEP_ROUTE(es_http_query_values, 0, EXPECT_TEXT(es_http_query_values(request, "b")[0], "c"))
SWEEP_ROUTE(es_http_scheme, 0, EXPECT_TEXT(es_http_scheme(request), "http"))
SWEEP_ROUTE(esi_http_configure, 0, es_http_configure(request, .stops_with_client = true))
SWEEP_ROUTE(es_http_peer, 0, EXPECT(es_http_peer(request).length > 0))
SWEEP_ROUTE(es_http_deadline_ns, 0, EXPECT(es_http_deadline_ns(request) > es_now_ns()))
SWEEP_ROUTE(es_http_add_header, 0, es_http_add_header(request, "A", "b"))
SWEEP_ROUTE(es_http_set_cookie, 0, es_http_set_cookie(request, "a", "b", ES_INFINITY))
SWEEP_ROUTE(es_http_try_body, 0, EXPECT(es_http_try_body(request, &(es_bin){0}) != ES_EINVAL))
SWEEP_ROUTE(es_http_try_read, 0, EXPECT(es_http_try_read(request, (char[1]){0}, 1) != 0))
SWEEP_ROUTE(es_http_try_form, 0, EXPECT(es_http_try_form(request, "f", &(const char *){0}) != ES_EINVAL))
SWEEP_ROUTE(es_http_try_form_values, 0,
            EXPECT(es_http_try_form_values(request, "f", &(const char *const *){0}) != ES_EINVAL))
SWEEP_ROUTE(es_http_try_next_upload, 0,
            EXPECT(es_http_try_next_upload(request, &(const es_http_upload *){0}) != ES_EINVAL))
SWEEP_ROUTE(es_http_try_add_header, 0, EXPECT_INT(es_http_try_add_header(request, "A", "b"), ES_OK))
SWEEP_ROUTE(es_http_try_set_cookie, 0, EXPECT_INT(es_http_try_set_cookie(request, "a", "b", 1), ES_OK))
SWEEP_ROUTE(esi_http_respond, 0, es_http_respond(request, 200, "text/plain", ES_BINARY("a", "b")))
SWEEP_ROUTE(es_http_error, 0, es_http_error(request, 400, "no"))
SWEEP_ROUTE(es_http_status, 0, EXPECT_INT(es_http_status(request), 0))
SWEEP_ROUTE(es_http_is_late, 0, EXPECT(!es_http_is_late(request)))
SWEEP_ROUTE(es_http_identify, 0, es_http_identify(request))
SWEEP_ROUTE(es_http_live, 0, es_http_live(request))
SWEEP_ROUTE(es_http_metrics, 0, es_http_metrics(request))
SWEEP_ROUTE(es_http_respond_file, REAL, es_http_respond_file(request, "/etc", "services"))
SWEEP_ROUTE(es_http_try_begin, 0, EXPECT_INT(es_http_try_begin(request, 204, NULL), ES_ECLOSED))
SWEEP_ROUTE(esi_http_try_write, 0, try_write_and_end(request))
SWEEP_STREAM(esi_http_respond_websocket, es_http_respond_websocket, (void)0)
SWEEP_STREAM(esi_http_respond_events, es_http_respond_events, (void)0)
SWEEP_STREAM(esi_websocket_send, es_http_respond_websocket, es_websocket_text(ES_BINARY("a", "b")))
SWEEP_STREAM(es_websocket_is_text, es_http_respond_websocket, EXPECT(!es_websocket_is_text()))
SWEEP_STREAM(es_websocket_close, es_http_respond_websocket, es_answer_now(es_websocket_close(1000, "bye")))
SWEEP_STREAM(esi_http_event, es_http_respond_events, es_http_event("a", "1", "b"))

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
