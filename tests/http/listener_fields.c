/* listener_fields.c - .batches_output and .stops_with_client apply to WebSockets and events, and not to requests. */
#include "platform/os.h"
#include "simulated_client.h"

ES_ATOMS(hold, closed, finished);

static int write_count;
static int64_t write_ns;

ssize_t __real_esi_sim_send(int fd, const void *data, size_t size, int flags);
ssize_t __wrap_esi_sim_send(int fd, const void *data, size_t size, int flags);
ssize_t __wrap_esi_sim_send(int fd, const void *data, size_t size, int flags)
{
    write_count++;
    write_ns = es_now_ns();
    return __real_esi_sim_send(fd, data, size, flags);
}

static es_answer stream_init(bool *is_websocket, es_term args)
{
    *is_websocket = es_is(args, es_am_true);
    es_send(test, ES_TUPLE(began, es_self()));
    return es_ok();
}

static es_answer stream_call(bool *is_websocket, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, hold))
        es_connection_pause(true);
    else
        EXPECT_INT(*is_websocket ? es_websocket_text(request) : es_http_event(NULL, NULL, request), ES_OK);
    return es_reply(0);
}

ES_SERVER(stream, bool, .init = stream_init, .call = stream_call);

static void socket_get(es_http *request)
{
    es_http_respond_websocket(request, &stream, es_am_true);
}

static void events_get(es_http *request)
{
    es_http_respond_events(request, &stream, es_am_false);
}

static int64_t response_ns;

static void chunks_get(es_http *request)
{
    if (es_http_try_begin(request, 200, NULL) != ES_OK)
        return;
    response_ns = es_now_ns();
    (void)!es_http_try_write(request, "chunk");
}

static void slow_get(es_http *request)
{
    es_send(test, began);
    es_sleep(SECOND);
    es_send(test, finished);
    es_http_respond(request, 200, NULL, "");
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:0", .batches_output = true, .stops_with_client = true},
        ES_ROUTES({"/socket/{how}", socket_get}, {"/events", events_get}, {"/chunks", chunks_get},
                  {"/slow", slow_get}));

static es_pid server;

static int stream_open(const char *request)
{
    const int fd = ask(request);
    EXPECT(got(ES_TUPLE(began, &server)));
    hear(fd, SECOND);
    return fd;
}

static void expect_one_write(const char *request, const char *expected)
{
    const int fd = stream_open(request);
    write_count = 0;
    es_ask(server, "a", SECOND, 0);
    es_ask(server, "b", SECOND, 0);
    EXPECT_TEXT(hear(fd, SECOND), expected);
    EXPECT_INT(write_count, 1);
}

SIMULATED_STORY(websocket_messages_and_events_share_a_write, "")
{
    site_start(&web);
    expect_one_write(WEBSOCKET("a"), "\x81\001a\x81\001b");
    expect_one_write(GET("/events"), "9\r\ndata: a\n\n\r\n9\r\ndata: b\n\n\r\n");
}

static void yields_for_ever(void)
{
    for (;;)
        es_yield();
}

SIMULATED_STORY(a_response_is_not_held_by_a_busy_scheduler, "")
{
    enum { MS = 1000000 };
    site_start(&web);
    const es_pid busy = es_spawn(yields_for_ever);
    EXPECT_INT(hear_status(ask(GET("/chunks")), 100), 200);
    EXPECT(write_ns - response_ns < 5 * MS);
    es_send_exit(busy, es_am_kill);
}

SIMULATED_STORY(a_paused_websocket_stops_with_its_client, "")
{
    site_start(&web);
    const int fd = stream_open(WEBSOCKET("a"));
    const es_ref monitor = es_monitor(server);
    es_ask(server, hold, SECOND, 0);
    es_close(fd);
    EXPECT(got_down(monitor, server, ES_TUPLE(es_am_shutdown, closed)));
}

SIMULATED_STORY(a_request_runs_to_its_end_after_a_reset, "")
{
    const struct linger linger = {.l_onoff = 1};
    site_start(&web);
    const int fd = ask(GET("/slow"));
    EXPECT(got(began));
    esi_enter();
    const int result = esi_os_setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
    esi_leave();
    EXPECT_INT(result, 0);
    es_close(fd);
    EXPECT(got(finished));
}
