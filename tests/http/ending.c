/* ending.c - how a request ends: its cleanup, its own limits, and a client that leaves or reads slowly. The clock is
 * virtual. A handler has 5 s and no grace, and a client 30 s. */
#include <pthread.h>
#include "listener/budget.h"
#include "listener/listener.h"
#include "simulated_client.h"

ES_ATOMS(responded, http_closed, cleaned, released, nap, locked_nap, flood);

enum { TOTAL_BYTES = 6 << 20, FLOOD_BYTES = 4 << 20 };

/* ---- the site ---- */

static bool is(es_http *request, const char *how)
{
    return strcmp(es_http_param(request, "how"), how) == 0;
}

static void announce(void)
{
    es_send(test, ES_TUPLE(began, es_self()));
}

static void cleanup_slowly(void *unused)
{
    (void)unused;
    announce();
    es_sleep(3 * SECOND);
    es_send(test, cleaned);
}

static void cleanup_receives(void *unused)
{
    (void)unused;
    EXPECT(!got_within(go, ES_INFINITY));
}

static void cleanup_any(es_http *request)
{
    announce();
    EXPECT(got(go));
    es_defer(cleanup_slowly, NULL);
    es_defer(cleanup_receives, NULL);
    es_http_respond(request, 201, NULL, "");
    es_exit(es_am_shutdown);
}

static void cleanup_last(void *unused)
{
    (void)unused;
    es_send(test, released);
}

static void cleanup_waits_forever(void *request)
{
    char byte;
    announce();
    if (is(request, "read"))
        EXPECT(es_read(*(int *)es_get_specific(request), &byte, 1, ES_INFINITY) < 0);
    es_sleep(ES_INFINITY);
}

static void stuck_any(es_http *request)
{
    int fd = ask("");
    es_must(es_set_specific(request, &fd));
    es_must(es_own(request, cleanup_last));
    es_defer(cleanup_waits_forever, request);
    if (is(request, "read")) {
        es_http_configure(request, .request_ms = INT64_MAX);
        es_sleep(6 * SECOND);
        es_http_configure(request, .request_ms = 2 * SECOND);
    }
    if (is(request, "exit"))
        es_exit(es_am_shutdown);
    es_bin body;
    if (es_http_try_body(request, &body) == ES_OK)
        es_http_respond(request, 201, NULL, "");
    es_exit(es_am_shutdown);
}

static void poll_get(es_http *request)
{
    es_http_configure(request, .request_ms = 100 * SECOND, .stops_with_client = is(request, "stop"),
                      .watches_client = is(request, "watch"));
    announce();
    for (;;)
        es_receive {
            es_case(go) {
                es_http_respond(request, 201, NULL, "");
                return;
            }
            es_case(http_closed)
                es_send(test, http_closed);
        }
}

static void rows_get(es_http *request)
{
    static const char *const rows[] = {"a", "", "b"};
    if (es_http_try_begin(request, 200, NULL) != ES_OK)
        return;
    announce();
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        EXPECT(got(go));
        EXPECT_INT(es_http_try_write(request, rows[i]), ES_OK);
    }
}

static void sized_get(es_http *request)
{
    es_http_add_header(request, "Content-Length", "4");
    if (es_http_try_begin(request, 200, NULL) != ES_OK)
        return;
    if (es_http_try_write(request, "ab") != ES_OK)
        return;
    if (es_http_try_write(request, es_http_param(request, "how")) != ES_OK)
        return;
    if (is(request, "xy")) {
        if (es_http_try_write(request, "z") != ES_OK)
            return;
    }
}

static void large_get(es_http *request)
{
    es_http_respond(request, 200, NULL, es_bytes(es_alloc(FLOOD_BYTES), FLOOD_BYTES));
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void sleep_under_lock(int64_t time_ms)
{
    pthread_mutex_lock(&mutex);
    es_sleep(time_ms);
    pthread_mutex_unlock(&mutex);
    es_sleep(ES_INFINITY);
}

static void locked_get(es_http *request)
{
    announce();
    if (is(request, "late"))
        es_http_respond(request, 201, NULL, "");
    sleep_under_lock(20 * SECOND);
}

static es_answer member_init(int *self, es_term args)
{
    (void)self, (void)args;
    announce();
    return es_ok();
}

static es_answer member_info(int *self, es_term message)
{
    static const char bytes[FLOOD_BYTES];
    int64_t time_ms;
    es_term reason;
    if (es_match(message, ES_TUPLE(exit_, &reason)))
        return es_stop(reason);
    if (es_match(message, ES_TUPLE(nap, &time_ms)))
        es_sleep(time_ms);
    else if (es_match(message, ES_TUPLE(locked_nap, &time_ms)))
        sleep_under_lock(time_ms);
    else if (es_is(message, flood))
        es_websocket_binary(es_bytes(bytes, sizeof bytes));
    else
        *self = 1;
    return es_ok();
}

static void member_terminate(int *self, es_term reason)
{
    (void)reason;
    if (*self)
        es_exit(es_am_error);
}

ES_SERVER(member, int, .init = member_init, .info = member_info, .terminate = member_terminate);

static void socket_get(es_http *request)
{
    if (is(request, "events")) {
        es_http_respond_events(request, &member, 0);
        return;
    }
    es_http_respond_websocket(request, &member, 0);
}

static const es_http_route routes[] = {
    {"/cleanup", cleanup_any},     {"/stuck/{how}", stuck_any}, {"/locked/{how}", locked_get},
    {"/poll/{how}", poll_get},     {"/rows", rows_get},         {"/sized/{how}", sized_get},
    {"/socket/{how}", socket_get}, {"/large", large_get},       {NULL, NULL},
};
ES_HTTP(web, .listener = {.address = "127.0.0.1:0", .max_total_queued_bytes = TOTAL_BYTES}, .routes = routes,
        .grace_ms = 1, .keep_alive_ms = 50 * SECOND, .ping_ms = ES_INFINITY);
ES_HTTP(patient, .listener = {.address = "127.0.0.1:0"}, .routes = routes, .grace_ms = SECOND);
ES_HTTP(brief, .listener = {.address = "127.0.0.1:0", .linger_ms = 5 * SECOND}, .routes = routes);

static es_pid process_await(void)
{
    es_pid pid = ES_NO_PID;
    EXPECT(got(ES_TUPLE(began, &pid)));
    return pid;
}

static void expect_killed_between(es_pid pid, int64_t early_ms, int64_t late_ms)
{
    const es_ref monitor = es_monitor(pid);
    es_sleep(early_ms);
    EXPECT(es_is_alive(pid));
    EXPECT(got_within(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, pid, es_am_killed), late_ms - early_ms));
}

static void expect_cleanup_stopped_between(int64_t early_ms, int64_t late_ms)
{
    const es_pid handler = process_await();
    es_send(handler, go);
    EXPECT(!got_within(released, early_ms));
    EXPECT_INT(esi_process_slot(handler.id)->state, ES_STATE_WAITING);
    EXPECT(got_within(released, late_ms - early_ms));
    wait_for_end(handler);
}

/* ---- cleanup ---- */

SIMULATED_STORY(the_response_follows_the_cleanup_of_an_exit, "")
{
    site_start(&web);
    const int fd = ask(GET("/cleanup"));
    const es_pid handler = process_await();
    const es_ref monitor = es_monitor(handler);
    es_send(handler, go);
    EXPECT(got(ES_TUPLE(began, handler)));
    es_send_exit(handler, es_am_shutdown);
    EXPECT_TEXT(hear(fd, 2 * SECOND), "");
    EXPECT_INT(hear_status(fd, 2 * SECOND), 201);
    EXPECT(got(cleaned));
    EXPECT(got_down(monitor, handler, es_am_shutdown));
}

SIMULATED_STORY(a_cleanup_has_a_time_limit_with_and_without_a_client, "")
{
    site_start(&web);
    const int fd = ask(GET("/stuck/sleep"));
    expect_cleanup_stopped_between(4 * SECOND, 6 * SECOND);
    EXPECT_INT(hear_status(fd, SECOND), 201);
    say(fd, CHUNKED("/stuck/sleep"));
    es_close(fd);
    expect_cleanup_stopped_between(4 * SECOND, 6 * SECOND);
}

SIMULATED_STORY(the_limit_of_a_cleanup_ends_any_wait_after_any_exit, "")
{
    site_start(&web);
    ask(GET("/stuck/read"));
    es_sleep(6 * SECOND);
    expect_cleanup_stopped_between(SECOND, 3 * SECOND);
    ask(GET("/stuck/exit"));
    expect_cleanup_stopped_between(4 * SECOND, 6 * SECOND);
}

static void sleeps(void *unused)
{
    (void)unused;
    es_sleep(SECOND);
    es_send(test, cleaned);
}

static void exits_slowly(void)
{
    static int resource;
    es_must(es_own(&resource, sleeps));
    es_defer(sleeps, NULL);
    es_exit(es_am_shutdown);
}

SIMULATED_STORY(a_process_that_sleeps_after_its_exit_does_not_run, "")
{
    es_must(es_register(test, es_self()));
    const es_pid pid = es_spawn(exits_slowly);
    for (int i = 0; i < 2; i++) {
        es_sleep(SECOND / 4);
        es_send(pid, go);
        es_sleep(SECOND / 4);
        EXPECT_INT(esi_process_slot(pid.id)->state, ES_STATE_WAITING);
        EXPECT(got(cleaned));
    }
    wait_for_end(pid);
}

static void suspends(es_term target)
{
    es_pid pid;
    if (EXPECT(es_get_pid(target, &pid)))
        es_must(es_suspend(pid));
}

SIMULATED_STORY(a_process_cannot_be_suspended_after_its_exit, "")
{
    es_must(es_register(test, es_self()));
    const es_pid pid = es_spawn(exits_slowly);
    es_sleep(SECOND / 4);
    es_ref monitor;
    const es_pid caller = es_spawn_monitor(&monitor, suspends, es_lend(pid));
    EXPECT(got_down(monitor, caller, ES_TUPLE(es_am_badarg, ES_ANY)));
    EXPECT(got(cleaned));
    EXPECT(got(cleaned));
    wait_for_end(pid);
}

/* ---- clients that leave ---- */

SIMULATED_STORY(a_handler_has_its_own_time_and_by_default_serves_a_half_closed_client, "")
{
    site_start(&web);
    const int fd = ask(GET("/poll/stop") GET("/poll/plain") GET("/stuck/sleep"));
    es_send(process_await(), go);
    EXPECT_INT(hear_status(fd, SECOND), 201);
    es_must(es_shutdown(fd, SHUT_WR));
    EXPECT_TEXT(hear(fd, 90 * SECOND), "");
    es_send(process_await(), go);
    EXPECT_INT(hear_status(fd, SECOND), 201);
    expect_cleanup_stopped_between(3 * SECOND, 5 * SECOND);
}

SIMULATED_STORY(a_handler_can_stop_with_its_client_or_learn_that_it_has_gone, "")
{
    site_start(&web);
    int fd = ask(GET("/poll/stop") "GET");
    const es_pid handler = process_await();
    const es_ref monitor = es_monitor(handler);
    es_must(es_shutdown(fd, SHUT_WR));
    EXPECT(got_down(monitor, handler, es_am_shutdown));

    fd = ask(GET("/poll/watch"));
    es_close(fd);
    EXPECT(got(http_closed));
    expect_killed_between(process_await(), 99 * SECOND, 101 * SECOND);
}

SIMULATED_STORY(an_idle_connection_has_its_own_timeout, "")
{
    site_start(&web);
    const int fd = ask(GET("/none"));
    EXPECT_INT(hear_status(fd, SECOND), 404);
    EXPECT_TEXT(hear(fd, 48 * SECOND), "");
    EXPECT_TEXT(hear(fd, 2 * SECOND), END);
}

/* ---- streamed responses ---- */

SIMULATED_STORY(each_write_of_a_slow_stream_is_a_chunk_unless_it_is_empty, "")
{
    static const char *const outputs[] = {"1\r\na\r\n", "", "1\r\nb\r\n0\r\n\r\n"};
    site_start(&web);
    const int fd = ask(GET("/rows"));
    const es_pid handler = process_await();
    EXPECT_INT(hear_status(fd, SECOND), 200);
    for (size_t i = 0; i < sizeof outputs / sizeof *outputs; i++) {
        es_send(handler, go);
        EXPECT_TEXT(hear(fd, SECOND), outputs[i]);
    }
}

static const char *hear_from_length(const char *request)
{
    return strstr(hear(ask(request), SECOND), "Length") ?: "";
}

SIMULATED_STORY(a_body_that_differs_from_its_length_closes_the_connection, "")
{
    site_start(&web);
    EXPECT_TEXT(hear_from_length(GET("/sized/cd")), "Length: 4\r\n\r\nabcd");
    EXPECT_TEXT(hear_from_length(GET("/sized/c")), "Length: 4\r\n\r\nabc" END);
    EXPECT_TEXT(hear_from_length(GET("/sized/cde")), "Length: 4\r\n\r\nab" END);
    EXPECT_TEXT(hear_from_length(GET("/sized/xy")), "Length: 4\r\n\r\nabxy" END);
}

/* ---- WebSocket and events ---- */

struct stream {
    int fd;
    es_pid server;
};

static struct stream stream_open(const char *request)
{
    const int fd = ask(request);
    EXPECT(hear_status(fd, SECOND) != 0);
    return (struct stream){fd, process_await()};
}

static void listener_stop(void)
{
    EXPECT_INT(es_stop_process(listener, es_am_shutdown, 4 * SECOND), ES_OK);
}

SIMULATED_STORY(only_events_that_their_server_has_ended_are_complete, "")
{
    site_start(&web);
    struct stream events = stream_open(GET("/socket/events"));
    tell_to_exit(events.server, es_am_normal);
    EXPECT_TEXT(hear(events.fd, SECOND), "0\r\n\r\n" END);
    events = stream_open(GET("/socket/events"));
    tell_to_exit(events.server, es_am_error);
    EXPECT_TEXT(hear(events.fd, SECOND), END);
    events = stream_open(GET("/socket/events"));
    listener_stop();
    EXPECT_TEXT(hear(events.fd, SECOND), END);
}

SIMULATED_STORY(a_callback_that_hangs_does_not_delay_a_stop_for_ever, "")
{
    site_start(&web);
    const struct stream socket = stream_open(WEBSOCKET("plain"));
    es_send(socket.server, ES_TUPLE(nap, ES_INFINITY));
    es_sleep(SECOND);
    EXPECT_INT(es_stop_process(listener, es_am_shutdown, 26 * SECOND), ES_OK);
}

SIMULATED_STORY(a_crash_in_terminate_sends_a_close_code, "")
{
    site_start(&web);
    const struct stream socket = stream_open(WEBSOCKET("plain"));
    es_send(socket.server, go);
    tell_to_exit(socket.server, es_am_normal);
    EXPECT_TEXT(hear(socket.fd, SECOND), "\x88\x02\x03\xf3" END);
}

SIMULATED_STORY(only_a_callback_that_hangs_without_a_client_is_killed, "")
{
    site_start(&web);
    struct stream socket = stream_open(WEBSOCKET("plain"));
    es_send(socket.server, ES_TUPLE(nap, ES_INFINITY));
    es_sleep(100 * SECOND);
    es_close(socket.fd);
    expect_killed_between(socket.server, 30 * SECOND, 32 * SECOND);

    socket = stream_open(WEBSOCKET("plain"));
    const es_ref monitor = es_monitor(socket.server);
    for (int i = 0; i < 5; i++)
        es_send(socket.server, ES_TUPLE(nap, 29 * SECOND));
    es_close(socket.fd);
    es_sleep(150 * SECOND);
    EXPECT(got_down(monitor, socket.server, es_am_normal));
}

/* ThreadSanitizer defines the functions of pthreads in the program. */
#if !ESI_TSAN
static void expect_unlocked(void)
{
    EXPECT_INT(pthread_mutex_trylock(&mutex), 0);
    pthread_mutex_unlock(&mutex);
}

static void expect_status_before_unlock(const char *request, int status)
{
    const int fd = ask(request);
    const es_pid handler = process_await();
    EXPECT_INT(hear_status(fd, 6 * SECOND), status);
    expect_killed_between(handler, 13 * SECOND, 15 * SECOND);
    expect_unlocked();
}

SIMULATED_STORY(each_time_limit_waits_for_the_unlock_and_the_client_does_not, "")
{
    site_start(&web);
    expect_status_before_unlock(GET("/locked/plain"), 504);
    expect_status_before_unlock(GET("/locked/late"), 201);

    const struct stream socket = stream_open(WEBSOCKET("plain"));
    es_send(socket.server, ES_TUPLE(locked_nap, 50 * SECOND));
    es_close(socket.fd);
    expect_killed_between(socket.server, 49 * SECOND, 51 * SECOND);
    expect_unlocked();

    listener = es_start(&patient, 0);
    expect_status_before_unlock(GET("/locked/plain"), 504);
}
#endif

static struct stream flood_open(void)
{
    const struct stream socket = stream_open(WEBSOCKET("plain"));
    es_send(socket.server, flood);
    es_sleep(SECOND);
    return socket;
}

SIMULATED_STORY(the_output_of_all_connections_has_one_limit_which_a_kill_frees, "")
{
    site_start(&web);
    const es_pid first = flood_open().server;
    const es_pid second = flood_open().server;
    EXPECT(!es_is_alive(first));
    EXPECT(es_is_alive(second));
    es_send_exit(second, es_am_kill);
    const es_pid lingering = flood_open().server;
    EXPECT(es_is_alive(lingering));
    tell_to_exit(lingering, es_am_normal);
    EXPECT(es_is_alive(flood_open().server));
    EXPECT_INT(esi_listeners_connections(), 1);
    listener_stop();
}

SIMULATED_STORY(unsent_bodies_count_for_the_default_limit_of_all_output, "")
{
    site_start(&patient);
    esi_budget_default_bytes = 5 * FLOOD_BYTES / 2;
    const int clients[] = {ask(GET("/large")), ask(GET("/large")), ask(GET("/large"))};
    es_sleep(SECOND);
    EXPECT_INT(esi_listeners_connections(), 2);
    for (size_t i = 0; i < sizeof clients / sizeof *clients; i++)
        es_close(clients[i]);
    listener_stop();
}

static int64_t flood_read_slowly(void)
{
    static char bytes[FLOOD_BYTES / 16];
    const struct stream socket = flood_open();
    int64_t total = 0;
    tell_to_exit(socket.server, es_am_normal);
    for (int64_t count; (count = es_read(socket.fd, bytes, sizeof bytes, ES_INFINITY)) > 0; total += count)
        es_sleep(3 * SECOND);
    return total;
}

SIMULATED_STORY(a_steady_reader_gets_all_output_unless_linger_ms_is_set, "")
{
    site_start(&web);
    EXPECT(flood_read_slowly() > FLOOD_BYTES);
    listener = es_start(&brief, 0);
    EXPECT(flood_read_slowly() < FLOOD_BYTES);
}
