/* long_lived.c - two sites in one node, whose connections and listeners serve many requests and keep nothing. */
#include <engset/http.h>
#include "../listener/checked_story.h"
#include "accumulation.h"
#include "ending.h"

enum { LARGE_BYTES = 100000, LIMIT_BYTES = 4 * LARGE_BYTES, CALLS = 8 };

static char large[LARGE_BYTES];

/* ---- the sites ---- */

static es_pid connection; /* of the latest request */

static void request_note_connection(es_http *request)
{
    es_info info = {0};
    (void)request;
    EXPECT(es_process_info(es_self(), &info));
    connection = info.parent;
}

static es_answer stream_packet(int *self, es_bin bytes)
{
    (void)self;
    EXPECT_INT(es_websocket_binary(bytes), ES_OK);
    return es_ok();
}

static es_answer stream_info(int *self, es_term any)
{
    (void)self, (void)any;
    EXPECT_INT(es_http_event("news", "1", "text"), ES_OK);
    return es_ok();
}

ES_SERVER(stream, int, .packet = stream_packet, .info = stream_info);

static void socket_get(es_http *request)
{
    es_http_respond_websocket(request, &stream, 0);
}

static void events_get(es_http *request)
{
    es_http_respond_events(request, &stream, 0);
}

static void echo_post(es_http *request)
{
    es_bin body;
    if (es_http_try_body(request, &body) != ES_OK)
        return;
    es_http_respond(request, 200, NULL, body);
}

static void chunks_get(es_http *request)
{
    if (es_http_try_begin(request, 200, NULL) != ES_OK)
        return;
    (void)!es_http_try_write(request, "chunk");
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:0", .max_queued_bytes = LIMIT_BYTES},
        .before = request_note_connection, .body_bytes_max = LIMIT_BYTES, .message_bytes_max = LIMIT_BYTES,
        ES_ROUTES({"/echo", echo_post}, {"/chunks", chunks_get}, {"/socket", socket_get},
                  {"/events", events_get}));
ES_HTTP(admin, .listener = {.address = "127.0.0.1:0"}, .body_bytes_max = 1, .has_json_errors = true,
        ES_ROUTES({"/echo", echo_post}));

/* ---- the client ---- */

static es_pid web_listener, admin_listener;
static int fd;

static void client_connect(es_pid listener)
{
    es_address address = {.length = 0};
    EXPECT_INT(es_listener_address(listener, &address), ES_OK);
    fd = es_connect(&address, ES_INFINITY);
}

static void sites_start(void)
{
    web_listener = es_start(&web, 0);
    admin_listener = es_start(&admin, 0);
    client_connect(web_listener);
}

static void client_write(const void *bytes, size_t size)
{
    EXPECT_INT(es_write(fd, bytes, size, ES_INFINITY), (int64_t)size);
}

static void client_skip(size_t size)
{
    EXPECT_INT(es_read_exactly(fd, large, size, es_deadline_in_ms(STORY_PATIENCE_MS)), (int64_t)size);
}

/* The result includes `end`, and is valid until the next call. */
static const char *client_read_until(const char *end)
{
    static char text[512];
    memset(text, 0, sizeof text);
    for (size_t size = 0; size < sizeof text - 1 && !strstr(text, end); size++) {
        if (!EXPECT_INT(es_read(fd, text + size, 1, es_deadline_in_ms(STORY_PATIENCE_MS)), 1))
            break;
    }
    return text;
}

/* Returns the head of the response. Skips a body that has a Content-Length. */
static const char *client_request(const char *path, const char *headers, size_t body_bytes)
{
    char text[256];
    snprintf(text, sizeof text, "%s %s HTTP/1.1\r\nHost: a\r\n%sContent-Length: %zu\r\n\r\n",
             body_bytes ? "POST" : "GET", path, headers, body_bytes);
    client_write(text, strlen(text));
    client_write(large, body_bytes);
    const char *head = client_read_until("\r\n\r\n");
    const char *length = strstr(head, "Content-Length:");
    if (length)
        client_skip(strtoul(length + strlen("Content-Length:"), NULL, 10));
    return head;
}

/* ---- the tests ---- */

SHORT_STORY(each_site_has_its_own_routes_limits_and_lifetime)
{
    sites_start();
    const int web_fd = fd;
    EXPECT_IN(client_request("/none", "", 0), "text/plain");
    client_connect(admin_listener);
    EXPECT_IN(client_request("/chunks", "", 0), "application/json");
    EXPECT_IN(client_request("/echo", "", 2), "HTTP/1.1 413");
    EXPECT_INT(es_stop_process(admin_listener, es_am_shutdown, ES_INFINITY), ES_OK);
    fd = web_fd;
    EXPECT_IN(client_request("/echo", "", 2), "HTTP/1.1 200");
}

static void makes_each_kind_of_request(void)
{
    EXPECT_IN(client_request("/echo", "", 10), "HTTP/1.1 200");
    EXPECT_IN(client_request("/echo", "", LARGE_BYTES), "HTTP/1.1 200");
    EXPECT_IN(client_request("/none", "", 0), "HTTP/1.1 404");
    EXPECT_IN(client_request("/chunks", "", 0), "HTTP/1.1 200");
    EXPECT_TEXT(client_read_until("\r\n\r\n"), "5\r\nchunk\r\n0\r\n\r\n");
}

SHORT_STORY(a_connection_keeps_nothing_of_its_requests)
{
    sites_start();
    makes_each_kind_of_request();
    EXPECT_NO_ACCUMULATION(connection, makes_each_kind_of_request, CALLS);
}

static void sends_two_fragments_around_a_ping(void)
{
    enum { FRAGMENT_BYTES = 0x8000, LONG_HEADER_BYTES = 10 };
    client_write("\x02\xfe\x80\x00mask", 8);
    client_write(large, FRAGMENT_BYTES);
    client_write("\x89\x81mask\x15", 7);
    EXPECT_TEXT(client_read_until("x"), "\x8a\x01x");
    client_write("\x80\xfe\x80\x00mask", 8);
    client_write(large, FRAGMENT_BYTES);
    client_skip(LONG_HEADER_BYTES + 2 * FRAGMENT_BYTES);
}

SHORT_STORY(a_websocket_keeps_nothing_of_its_messages)
{
    static const char upgrade[] = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                                  "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
    sites_start();
    EXPECT_IN(client_request("/socket", upgrade, 0), "HTTP/1.1 101");
    EXPECT_NO_ACCUMULATION(connection, sends_two_fragments_around_a_ping, CALLS);
}

static void receives_an_event(void)
{
    es_send(connection, go);
    EXPECT_IN(client_read_until("text\n\n"), "news");
}

SHORT_STORY(an_event_stream_keeps_nothing_of_its_events)
{
    sites_start();
    EXPECT_IN(client_request("/events", "", 0), "HTTP/1.1 200");
    EXPECT_NO_ACCUMULATION(connection, receives_an_event, CALLS);
}

static void connects_for_one_request(void)
{
    client_connect(web_listener);
    EXPECT_IN(client_request("/echo", "", 10), "HTTP/1.1 200");
    es_close(fd);
    wait_for_end(connection);
}

SHORT_STORY(a_site_keeps_nothing_of_its_connections)
{
    sites_start();
    EXPECT_NO_ACCUMULATION(web_listener, connects_for_one_request, CALLS);
}
