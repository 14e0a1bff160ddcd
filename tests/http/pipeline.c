/* pipeline.c - responses to pipelined requests share a write, and none waits for a slow request behind it. */
#include <poll.h>
#include <semaphore.h>
#include <unistd.h>
#include "simulated_client.h"

enum { PATIENCE_MS = 20 * SECOND, FILLER_BYTES = 4000 };

/* ---- the writes of a simulated server ---- */

static int write_count;
static bool shortens_next_write, fails_next_write;

ssize_t __real_esi_sim_send(int fd, const void *data, size_t size, int flags);
ssize_t __wrap_esi_sim_send(int fd, const void *data, size_t size, int flags);
ssize_t __wrap_esi_sim_send(int fd, const void *data, size_t size, int flags)
{
    if (size >= strlen("HTTP/") && memcmp(data, "HTTP/", strlen("HTTP/")) == 0) {
        write_count++;
        if (fails_next_write) {
            fails_next_write = false;
            errno = EPIPE;
            return -1;
        }
        size = shortens_next_write ? strlen("HTTP/") : size;
        shortens_next_write = false;
    }
    return __real_esi_sim_send(fd, data, size, flags);
}

/* ---- the site ---- */

static _Atomic bool is_released;
static _Atomic int started_count;
static sem_t semaphore;
static int plain_client; /* a socket that no process owns */

static es_pid own_connection(void)
{
    es_info info = {0};
    EXPECT(es_process_info(es_self(), &info));
    return info.parent;
}

static void echo_any(es_http *request)
{
    started_count++;
    es_http_respond(request, 200, NULL, ES_BINARY("<", es_http_param(request, "text"), ">"));
}

static void filler_get(es_http *request)
{
    static const char filler[FILLER_BYTES];
    started_count++;
    es_http_respond(request, 200, NULL, es_bytes(filler, sizeof filler));
}

/* Continues only when the client has received the response before. */
static void slow_get(es_http *request)
{
    const char *how = es_http_param(request, "how");
    while (strcmp(how, "sleep") == 0 && !is_released)
        es_sleep(1);
    while (strcmp(how, "compute") == 0 && !is_released)
        continue;
    while (strcmp(how, "block") == 0 && sem_wait(&semaphore) != 0)
        continue;
    es_http_respond(request, 200, NULL, "<slow>");
}

static void wait_get(es_http *request)
{
    es_send(test, ES_TUPLE(began, es_self()));
    EXPECT(got(go));
    es_http_respond(request, 200, NULL, "<waited>");
}

static void kill_get(es_http *request)
{
    (void)request;
    es_send_exit(own_connection(), es_am_kill);
    waits();
}

static void crash_get(es_http *request)
{
    (void)request;
    es_exit(es_am_shutdown);
}

static void writes_get(es_http *request)
{
    es_send(test, ES_TUPLE(began, write_count));
    es_http_respond(request, 200, NULL, "<writes>");
}

static void poll_get(es_http *request)
{
    EXPECT_INT(poll(&(struct pollfd){.fd = plain_client, .events = POLLIN}, 1, 0), 1);
    es_send(test, began);
    es_http_respond(request, 200, NULL, "");
}

static void stream_get(es_http *request)
{
    if (es_http_try_begin(request, 200, NULL) != ES_OK)
        return;
    (void)!es_http_try_write(request, "<stream>");
}

static void body_post(es_http *request)
{
    es_bin body;
    if (es_http_try_body(request, &body) != ES_OK)
        return;
    es_http_respond(request, 200, NULL, body);
}

static es_answer member_init(int *self, es_term args)
{
    (void)self, (void)args;
    return es_ok();
}

static es_answer member_packet(int *self, es_bin text)
{
    (void)self;
    es_websocket_text(text);
    return es_ok();
}
ES_SERVER(member, int, .init = member_init, .packet = member_packet);

static void socket_get(es_http *request)
{
    es_http_respond_websocket(request, &member, 0);
}

#define SITE                                                                                        \
    .listener = {.address = "127.0.0.1:0"}, .request_ms = 3 * PATIENCE_MS,                          \
    ES_ROUTES({"/echo/{text}", echo_any}, {"/filler", filler_get}, {"/slow/{how}", slow_get},       \
              {"/wait", wait_get}, {"/kill", kill_get}, {"/crash", crash_get}, {"/poll", poll_get}, \
              {"/writes", writes_get}, {"/stream", stream_get}, {"/body", body_post},               \
              {"/socket/{how}", socket_get})
ES_HTTP(web, SITE);
ES_HTTP(logged, SITE, .has_access_log = true);

/* ---- the client ---- */

/* Reads up to the end of `text`. False: the connection or the patience ends before. */
static bool hears(int fd, const char *text)
{
    const int64_t deadline_ns = es_deadline_in_ms(PATIENCE_MS);
    size_t matched = 0;
    for (char byte; text[matched] && es_read(fd, &byte, 1, deadline_ns) == 1;)
        matched = byte == text[matched] ? matched + 1 : byte == text[0];
    return !text[matched];
}

/* Sends the requests while the connection is busy with another one, so that it reads them together. */
static int ask_together(const char *requests)
{
    es_pid handler = ES_NO_PID;
    const int fd = ask(GET("/wait"));
    EXPECT(got(ES_TUPLE(began, &handler)));
    say(fd, requests);
    es_sleep(SECOND);
    write_count = 0;
    es_send(handler, go);
    EXPECT(hears(fd, "<waited>"));
    return fd;
}

static int ask_plainly(const char *requests)
{
    es_address address = {.length = 0};
    EXPECT_INT(es_listener_address(listener, &address), ES_OK);
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    EXPECT_INT(connect(fd, (const struct sockaddr *)&address.storage, address.length), 0);
    EXPECT_INT(write(fd, requests, strlen(requests)), (int64_t)strlen(requests));
    return fd;
}

/* ---- one write ---- */

SIMULATED_STORY(pipelined_responses_share_a_write, "")
{
    site_start(&web);
    const int fd = ask_together(GET("/echo/1") GET("/none") GET("/crash") GET("/echo/2") GET("/echo/3"));
    EXPECT(hears(fd, "<1>HTTP/1.1 404"));
    EXPECT(hears(fd, "HTTP/1.1 500"));
    EXPECT(hears(fd, "<2>HTTP/1.1 200"));
    EXPECT(hears(fd, "<3>"));
    EXPECT(write_count <= 3); /* a simulated clock may advance at any time */
}

SIMULATED_STORY(a_response_continues_after_a_partial_write, "")
{
    site_start(&web);
    shortens_next_write = true;
    const int fd = ask(GET("/echo/1"));
    EXPECT(hears(fd, "HTTP/1.1 200"));
    EXPECT(!shortens_next_write);
    EXPECT(hears(fd, "\r\n\r\n<1>"));
}

static void expect_write_before_next_handler(const char *requests)
{
    int count = 0;
    ask_together(requests);
    EXPECT(got(ES_TUPLE(began, &count)));
    EXPECT_INT(count, 2);
}

SIMULATED_STORY(a_response_that_the_client_cannot_request_again_does_not_wait, "")
{
    site_start(&web);
    expect_write_before_next_handler("POST /echo/1 HTTP/1.1\r\nHost: a\r\n\r\n" GET("/writes"));
}

SIMULATED_STORY(a_response_in_the_access_log_does_not_wait, "")
{
    site_start(&logged);
    expect_write_before_next_handler(GET("/echo/1") GET("/writes"));
}

/* ---- a slow request ---- */

SIMULATED_STORY(a_response_waits_for_one_millisecond, "")
{
    site_start(&web);
    ask_together(GET("/echo/1") GET("/wait"));
    EXPECT(got(ES_TUPLE(began, ES_ANY)));
    es_sleep(1);
    es_sleep(1); /* the first one may end at the same moment */
    EXPECT_INT(write_count, 2);
}

static void expect_no_wait_for(const char *requests)
{
    is_released = false;
    EXPECT_INT(sem_init(&semaphore, 0, 0), 0);
    const int fd = ask(requests);
    EXPECT(hears(fd, "<1>"));
    is_released = true;
    EXPECT_INT(sem_post(&semaphore), 0);
    EXPECT(hears(fd, "<slow>"));
}

static void ask_before_slow_handlers(void)
{
    site_start(&web);
    expect_no_wait_for(GET("/echo/1") GET("/slow/sleep"));
    expect_no_wait_for(GET("/echo/1") GET("/slow/compute"));
    expect_no_wait_for(GET("/echo/1") GET("/slow/block"));
}

TEST(no_response_waits_for_a_handler_that_sleeps_computes_or_blocks)
{
    for (int schedulers = 1; schedulers <= 2; schedulers++) {
        story_begin(ask_before_slow_handlers);
        story_check(es_run(story_first, NULL, &(es_options){.schedulers = schedulers}), "real node", 0);
    }
}

static void play_on_started_node(void)
{
    const es_err error = es_wait_process(es_spawn(story_first, NULL), ES_INFINITY, NULL);
    if (error != ES_ENOPROC) /* it may have exited before the wait */
        assert_int_equal(error, ES_OK);
}

static void ask_driven_node(void)
{
    site_start(&web);
    plain_client = ask_plainly(GET("/echo/1") GET("/poll"));
    EXPECT(got(began));
}

TEST(no_response_waits_on_a_node_without_other_threads)
{
    story_begin(ask_driven_node);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    play_on_started_node();
    story_check(es_node_stop(PATIENCE_MS), "driven node", 0);
    close(plain_client);
}

/* ---- the end of the connection ---- */

STORY(a_killed_connection_sends_its_finished_responses_once, "")
{
    site_start(&web);
    const int fd = ask(GET("/echo/1") GET("/echo/2") GET("/kill"));
    EXPECT(hears(fd, "<1>HTTP/1.1 200"));
    EXPECT(hears(fd, "<2>"));
    EXPECT_TEXT(hear(fd, PATIENCE_MS), END);
}

static void ask_and_stop_node(void)
{
    site_start(&web);
    plain_client = ask_plainly(GET("/echo/1") GET("/wait"));
    EXPECT(got(ES_TUPLE(began, ES_ANY)));
}

TEST(a_node_that_stops_sends_the_finished_responses)
{
    char text[300] = "";
    story_begin(ask_and_stop_node);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    play_on_started_node();
    es_node_stop(0);
    story_check(0, "real node", 0);
    assert_true(read(plain_client, text, sizeof text - 1) > 0);
    assert_non_null(strstr(text, "<1>"));
    close(plain_client);
}

/* ---- what may follow a response that waits ---- */

STORY(each_kind_of_request_may_follow, "")
{
    site_start(&web);
    int fd = ask(GET("/echo/1") "GET /echo/2 HT");
    EXPECT(hears(fd, "<1>"));
    say(fd, "TP/1.1\r\nHost: a\r\n\r\n" GET("/stream") GET("/echo/3") CHUNKED("/body"));
    EXPECT(hears(fd, "<2>HTTP/1.1 200"));
    EXPECT(hears(fd, "<stream>\r\n0\r\n\r\nHTTP/1.1 200"));
    EXPECT(hears(fd, "<3>"));
    say(fd, "3\r\n<4>\r\n0\r\n\r\n" GET("/echo/5") "POST /body HTTP/1.1\r\nHost: a\r\n"
                                                   "Expect: 100-continue\r\nContent-Length: 3\r\n\r\n");
    EXPECT(hears(fd, "<4>HTTP/1.1 200"));
    EXPECT(hears(fd, "<5>HTTP/1.1 100"));
    say(fd, "<6>" GET("/echo/7") "GET /\r\n\r\n");
    EXPECT(hears(fd, "<6>HTTP/1.1 200"));
    EXPECT(hears(fd, "<7>HTTP/1.1 400"));

    fd = ask(GET("/echo/8") WEBSOCKET("any") "\x81\x83\x01\x01\x01\x01=8?");
    EXPECT(hears(fd, "<8>HTTP/1.1 101"));
    EXPECT(hears(fd, "\r\n\r\n\x81\x03<9>"));

    fd = ask(GET("/echo/10") GET("/echo/11"));
    EXPECT_INT(es_shutdown(fd, SHUT_WR), ES_OK);
    EXPECT(hears(fd, "<10>HTTP/1.1 200"));
    EXPECT(hears(fd, "<11>"));
    EXPECT_TEXT(hear(fd, PATIENCE_MS), END);
}

SIMULATED_STORY(a_client_that_does_not_read_holds_its_requests_back, "")
{
    enum { COUNT = 200 };
    static char text[FILLER_BYTES];
    site_start(&web);
    started_count = 0;
    const int fd = ask("");
    for (int i = 0; i < COUNT; i++)
        say(fd, GET("/filler"));
    es_sleep(10 * SECOND);
    EXPECT(started_count < COUNT / 2);
    for (int i = 0; i < COUNT && EXPECT(hears(fd, "Content-Length: 4000\r\n\r\n")); i++)
        EXPECT_INT(es_read_exactly(fd, text, sizeof text, ES_INFINITY), FILLER_BYTES);
}

/* The connection finds that its client has gone when it sends the first response. Unless the clock advances first, the
 * second handler has started by then. */
SIMULATED_STORY(a_handler_continues_when_the_response_before_it_finds_no_client, "")
{
    es_pid handler = ES_NO_PID;
    site_start(&web);
    for (int i = 0; i < 20 && !there_is(ES_TUPLE(began, &handler)); i++) {
        fails_next_write = true;
        EXPECT_TEXT(hear(ask(GET("/echo/a") GET("/wait")), SECOND), END);
        es_sleep(1);
    }
    EXPECT(es_is_alive(handler));
    const es_ref monitor = es_monitor(handler);
    es_send(handler, go);
    EXPECT(got_down(monitor, handler, ES_TUPLE(es_am_shutdown, ES_ANY)));
}
