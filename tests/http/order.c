/* order.c - the time limits of a connection, and events in an order that only a virtual clock can choose. The limits
 * are the defaults: 5 s for a route, 30 s for a client, and 30 s between two pings. */
#include "simulated_client.h"

/* ---- the site ---- */

static es_answer member_init(int *self, es_term how)
{
    (void)self;
    es_send(test, ES_TUPLE(began, es_self(), es_self()));
    es_connection_pause(es_match(how, ES_T("paused")));
    return es_with_timeout(es_ok(), es_match(how, ES_T("idle")) ? 45 * SECOND : ES_INFINITY);
}

static es_answer member_sent(int *self)
{
    (void)self;
    return es_ok();
}

static es_answer member_timeout(int *self)
{
    (void)self;
    return es_stop(es_am_shutdown);
}

ES_SERVER(member, int, .init = member_init, .sent = member_sent, .timeout = member_timeout);

/* Notifies the test of the route and its connection, and waits for it. */
static void route_wait(void)
{
    es_info info = {0};
    EXPECT(es_process_info(es_self(), &info));
    es_send(test, ES_TUPLE(began, es_self(), info.parent));
    EXPECT(got(go));
}

static void socket_get(es_http *request)
{
    const char *how = es_http_param(request, "how");
    if (strcmp(how, "late") == 0)
        route_wait();
    es_http_respond_websocket(request, &member, how);
}

static void events_get(es_http *request)
{
    es_http_respond_events(request, &member, "idle");
}

static void whole_get(es_http *request)
{
    route_wait();
    es_http_respond(request, 201, NULL, "secret");
}

static void parts_get(es_http *request)
{
    if (es_http_try_begin(request, 201, NULL) != ES_OK)
        return;
    route_wait();
}

static void late_get(es_http *request)
{
    route_wait();
    (void)!es_http_try_begin(request, 201, NULL);
}

static void body_post(es_http *request)
{
    es_bin body;
    if (es_http_try_body(request, &body) != ES_OK)
        return;
    es_http_respond(request, 200, NULL, body);
}

static void read_post(es_http *request)
{
    char byte;
    while (es_http_try_read(request, &byte, 1) > 0)
        continue;
    es_http_respond(request, 200, NULL, "");
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:0"},
        ES_ROUTES({"/socket/{how}", socket_get}, {"/events", events_get}, {"/whole", whole_get},
                  {"/parts", parts_get}, {"/late", late_get}, {"/body", body_post}, {"/read", read_post}));

/* ---- the client ---- */

struct processes {
    es_pid route, connection;
};

static struct processes processes_await(void)
{
    struct processes found = {ES_NO_PID, ES_NO_PID};
    EXPECT(got(ES_TUPLE(began, &found.route, &found.connection)));
    return found;
}

/* ---- requests ---- */

SIMULATED_STORY(the_date_is_that_of_the_world, "")
{
    char date[ESI_HTTP_DATE_BYTES];
    site_start(&web);
    esi_http_date_print(es_wall_ms() / SECOND, date);
    date[strlen("Sun, 06 Nov 1994 08:49")] = '\0';
    EXPECT(strstr(hear(ask(GET("/none")), SECOND), date) != NULL);
}

SIMULATED_STORY(the_time_for_a_head_begins_with_its_first_byte, "")
{
    site_start(&web);
    const int fd = ask("");
    EXPECT_TEXT(hear(fd, 20 * SECOND), "");
    say(fd, "GET / HT");
    EXPECT_TEXT(hear(fd, 29 * SECOND), "");
    EXPECT_INT(hear_status(fd, 2 * SECOND), 408);
}

SIMULATED_STORY(a_whole_body_has_one_time_limit_and_a_stream_has_one_for_each_read, "")
{
    site_start(&web);
    const int whole = ask(CHUNKED("/body")), stream = ask(CHUNKED("/read"));
    es_sleep(20 * SECOND);
    say(whole, "1\r\na\r\n");
    say(stream, "1\r\na\r\n");
    EXPECT_INT(hear_status(whole, 11 * SECOND), 408);
    es_sleep(10 * SECOND);
    say(stream, "0\r\n\r\n");
    EXPECT_INT(hear_status(stream, SECOND), 200);
}

SIMULATED_STORY(what_a_route_sends_after_its_timeout_is_dropped, "")
{
    static const char *const requests[] = {GET("/late"), GET("/whole"), WEBSOCKET("late")};
    site_start(&web);
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        const int fd = ask(requests[i]);
        const struct processes late = processes_await();
        es_must(es_suspend(late.connection));
        es_sleep(6 * SECOND);
        es_send(late.route, go);
        es_sleep(SECOND);
        es_must(es_resume(late.connection));
        EXPECT_INT(hear_status(fd, SECOND), 504);
        say(fd, GET("/none"));
        EXPECT_INT(hear_status(fd, SECOND), 404);
    }
}

static void links_both(es_term pair)
{
    es_pid first, second;
    EXPECT(es_match(pair, ES_TUPLE(&first, &second)));
    es_link(first);
    es_link(second);
    es_send(first, go);
    waits();
}

/* A process with links to two routes passes the exit reason of one on to the other. */
static void end_two_routes(void)
{
    const es_pid first = processes_await().route, second = processes_await().route;
    es_spawn(links_both, ES_TUPLE(first, second));
}

SIMULATED_STORY(the_answer_of_one_route_is_never_that_of_another, "")
{
    site_start(&web);
    int first = ask(GET("/whole"));
    es_sleep(SECOND);
    int second = ask(GET("/whole"));
    end_two_routes();
    EXPECT_INT(hear_status(first, SECOND), 201);
    EXPECT_INT(hear_status(second, SECOND), 500);

    first = ask(GET("/parts"));
    EXPECT_INT(hear_status(first, SECOND), 201);
    second = ask(GET("/parts"));
    EXPECT_INT(hear_status(second, SECOND), 201);
    end_two_routes();
    EXPECT_TEXT(hear(first, SECOND), "0\r\n\r\n");
    EXPECT_TEXT(hear(second, SECOND), END);
}

/* ---- streams ---- */

static void stops_listener(void)
{
    EXPECT_INT(es_stop_process(listener, es_am_shutdown, 20 * SECOND), ES_OK);
}

SIMULATED_STORY(no_stream_begins_after_the_listener_has_begun_to_stop, "")
{
    site_start(&web);
    const int fd = ask(WEBSOCKET("late"));
    const es_pid route = processes_await().route, stopper = es_spawn(stops_listener);
    es_sleep(SECOND);
    es_send(route, go);
    EXPECT_INT(hear_status(fd, SECOND), 504);
    wait_for_end(stopper);
}

SIMULATED_STORY(a_websocket_stays_open_as_long_as_it_answers_pings, "")
{
    site_start(&web);
    const int fd = ask(WEBSOCKET("plain"));
    EXPECT_INT(hear_status(fd, SECOND), 101);
    for (int i = 0; i < 3; i++) {
        EXPECT_TEXT(hear(fd, 30 * SECOND), PING);
        say(fd, "\x8a\x80mask");
    }
    EXPECT_TEXT(hear(fd, 60 * SECOND), PING GOING_AWAY END);
}

SIMULATED_STORY(a_client_that_is_held_back_need_not_answer_pings, "")
{
    site_start(&web);
    const int fd = ask(WEBSOCKET("paused"));
    EXPECT_INT(hear_status(fd, SECOND), 101);
    EXPECT_TEXT(hear(fd, 100 * SECOND), "");
}

SIMULATED_STORY(pings_do_not_put_off_the_timeout_of_a_server_that_has_sent, "")
{
    site_start(&web);
    int fd = ask(WEBSOCKET("idle"));
    EXPECT_INT(hear_status(fd, SECOND), 101);
    EXPECT_TEXT(hear(fd, 30 * SECOND), PING);
    say(fd, "\x89\x80mask");
    EXPECT_TEXT(hear(fd, 15 * SECOND), "\x8a." GOING_AWAY END);

    fd = ask(GET("/events"));
    EXPECT_INT(hear_status(fd, SECOND), 200);
    EXPECT_TEXT(hear(fd, 45 * SECOND), "3\r\n:\n\n\r\n0\r\n\r\n" END);
}

SIMULATED_STORY(the_server_of_a_stream_traps_no_exits, "")
{
    site_start(&web);
    const int fd = ask(WEBSOCKET("plain"));
    EXPECT_INT(hear_status(fd, SECOND), 101);
    es_send_exit(processes_await().connection, es_am_shutdown);
    EXPECT_TEXT(hear(fd, SECOND), END);
}
