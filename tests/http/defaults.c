/* defaults.c - what a server that sets no limit does with slow handlers, idle clients and a stop. The clock is virtual. */
#include "bounds.h"
#include "http/backlog.h"
#include "inspect/running.h"
#include "platform/thread.h"
#include "proc/affinity/thread_gate.h"
#include "proc/process/handler.h"
#include "simulated_client.h"

enum {
    LIMIT_MS = 5 * SECOND,
    GRACE_MS = 30 * SECOND,
    ROUND_MS = 5 * SECOND,
    HOUR = 3600 * SECOND,
    SPARED_MAX = 1000
};

static int return_count;

/* Waits for `go`, after the response if the query says so. */
static void hang_get(es_http *request)
{
    if (es_http_query(request, "watches"))
        es_http_configure(request, .watches_client = true);
    if (es_http_query(request, "responds"))
        es_http_respond(request, 202, NULL, "");
    es_send(test, ES_TUPLE(began, es_self()));
    EXPECT(got_within(go, ES_INFINITY));
    return_count++;
    es_http_respond(request, 200, NULL, "");
}

/* Writes one chunk per second. */
static void download_get(es_http *request)
{
    es_must(es_http_try_begin(request, 200, NULL));
    es_send(test, ES_TUPLE(began, es_self()));
    for (int left = atoi(es_http_query(request, "s")); left > 0; left--) {
        es_sleep(SECOND);
        if (es_http_try_write(request, "x") != ES_OK)
            return;
    }
}

static void endless_get(es_http *request)
{
    es_http_configure(request, .request_ms = ES_INFINITY);
    hang_get(request);
}

#define ROUTES                                                                                    \
    ES_ROUTES({"GET /hang", hang_get}, {"GET /other", hang_get}, {"GET /download", download_get}, \
              {"GET /endless", endless_get})
ES_HTTP(web, .listener = {.address = "127.0.0.1:0"}, ROUTES);
ES_HTTP(unlimited, .listener = {.address = "127.0.0.1:0"}, .late_max = ES_INFINITY, ROUTES);
ES_HTTP(patient, .listener = {.address = "127.0.0.1:0"}, .request_ms = 60 * SECOND, ROUTES);
ES_HTTP(lingering, .listener = {.address = "127.0.0.1:0", .drain_ms = ES_INFINITY}, ROUTES);

/* ---- a simulated process has no thread, so the stories say what that of `runner` does ---- */

static es_pid runner;
static enum esi_thread_state runner_state;
static enum esi_gate gate;

bool real_info(es_pid pid, es_info *out) __asm__("__real_es_process_info");
bool fake_info(es_pid pid, es_info *out) __asm__("__wrap_es_process_info");
pid_t fake_thread(es_pid pid) __asm__("__wrap_esi_running_thread");
enum esi_thread_state fake_state(pid_t tid) __asm__("__wrap_esi_thread_state_of");
enum esi_gate fake_gate(const void *route, uint64_t *holder) __asm__("__wrap_esi_thread_gate_check");

bool fake_info(es_pid pid, es_info *out)
{
    const bool exists = real_info(pid, out);
    if (exists && es_pid_equal(pid, runner))
        out->state = ES_STATE_RUNNING;
    return exists;
}

pid_t fake_thread(es_pid pid)
{
    return es_pid_equal(pid, runner) ? 1 : 0;
}

enum esi_thread_state fake_state(pid_t tid)
{
    (void)tid;
    return runner_state;
}

enum esi_gate fake_gate(const void *route, uint64_t *holder)
{
    (void)route;
    *holder = 0;
    return gate;
}

static void begin(const es_behaviour *site)
{
    return_count = 0;
    runner = ES_NO_PID;
    gate = ESI_GATE_OPEN;
    site_start(site);
}

static es_pid handler_await(void)
{
    es_pid handler = ES_NO_PID;
    EXPECT(got(ES_TUPLE(began, &handler)));
    return handler;
}

static es_pid handler_start(const char *request)
{
    ask(request);
    return handler_await();
}

static bool is_killed_within(es_pid handler, int64_t time_ms)
{
    const es_ref monitor = es_monitor(handler);
    return got_within(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, handler, es_am_killed), time_ms);
}

static void expect_finished(es_pid handler)
{
    const int before = return_count;
    es_send(handler, go);
    wait_for_end(handler);
    EXPECT_INT(return_count, before + 1);
}

/* ---- late handlers ---- */

SIMULATED_STORY(a_late_handler_that_waits_is_not_killed, "")
{
    begin(&web);
    const int fd = ask(GET("/hang"));
    const es_pid handler = handler_await();
    EXPECT_TEXT(hear(fd, LIMIT_MS - SECOND), "");
    EXPECT_INT(hear_status(fd, 2 * SECOND), 504);
    EXPECT_INT(esi_late_handler_count, 1);
    es_sleep(HOUR);
    expect_finished(handler);
    es_sleep(SECOND);
    EXPECT_INT(esi_http_backlog_bits, 0);
    EXPECT_INT(esi_late_handler_count, 0);
}

SIMULATED_STORY(nor_is_one_that_has_responded_or_whose_client_has_gone, "")
{
    begin(&web);
    EXPECT_INT(hear_status(ask(GET("/hang?responds")), LIMIT_MS + SECOND), 202);
    const es_pid responder = handler_await();
    const int fd = ask(GET("/hang?watches"));
    const es_pid watcher = handler_await();
    es_close(fd);
    es_sleep(LIMIT_MS - SECOND);
    EXPECT(!esi_is_revocable(watcher));
    es_sleep(10 * GRACE_MS);
    EXPECT(esi_is_revocable(responder));
    EXPECT(esi_is_revocable(watcher));
    expect_finished(responder);
    expect_finished(watcher);
}

SIMULATED_STORY(one_that_computes_is_killed_after_30_s, "")
{
    begin(&web);
    runner = handler_start(GET("/hang"));
    runner_state = ESI_THREAD_RUNNABLE;
    EXPECT(!is_killed_within(runner, LIMIT_MS + GRACE_MS - SECOND));
    EXPECT(is_killed_within(runner, 2 * SECOND));
}

SIMULATED_STORY(after_a_long_wait_it_may_still_compute_briefly, "")
{
    begin(&web);
    runner = handler_start(GET("/hang"));
    for (int i = 0; i < 30; i++) {
        runner_state = i % 2 ? ESI_THREAD_BLOCKED : ESI_THREAD_UNKNOWN;
        es_sleep(ROUND_MS + SECOND);
        runner_state = ESI_THREAD_RUNNABLE;
        EXPECT(!is_killed_within(runner, ROUND_MS - SECOND));
    }
    EXPECT(is_killed_within(runner, 2 * ROUND_MS));
}

SIMULATED_STORY(when_a_route_holds_the_last_threads_only_their_holders_are_killed, "")
{
    begin(&web);
    const es_pid waiter = handler_start(GET("/hang"));
    runner = handler_start(GET("/hang"));
    runner_state = ESI_THREAD_BLOCKED;
    gate = ESI_GATE_WAIT;
    EXPECT(!is_killed_within(runner, 3 * GRACE_MS));
    gate = ESI_GATE_REJECT;
    EXPECT(is_killed_within(runner, ROUND_MS + SECOND));
    es_sleep(GRACE_MS);
    expect_finished(waiter);
}

SIMULATED_STORY(an_abandoned_handler_still_gets_its_grace, "")
{
    begin(&web);
    const es_pid handler = handler_start(GET("/hang"));
    esi_handler_abandon(handler.id);
    EXPECT(!esi_is_revocable(handler));
    EXPECT(!is_killed_within(handler, LIMIT_MS + GRACE_MS - SECOND));
    EXPECT(is_killed_within(handler, 2 * SECOND));
}

static void play_once(void (*body)(void))
{
    story_begin(body);
    story_check(es_run_simulated(1, story_first, NULL, NULL, NULL), "simulated", 1);
}

static es_pid crowd[SPARED_MAX + 20];

/* They become late in their order. */
static void crowd_start(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const int fd = ask(GET("/hang"));
        crowd[i] = handler_await();
        es_close(fd);
        es_sleep(2);
    }
}

STORY_WITH(only_those_beyond_the_first_1000_of_their_route_are_killed, 1, "", play_once)
{
    begin(&unlimited);
    crowd_start(SPARED_MAX + 1);
    const es_pid other = handler_start(GET("/other"));
    EXPECT(!is_killed_within(crowd[SPARED_MAX], LIMIT_MS + GRACE_MS - SECOND));
    EXPECT(is_killed_within(crowd[SPARED_MAX], 2 * SECOND));
    es_sleep(GRACE_MS);
    expect_finished(other);
    for (int i = 0; i < SPARED_MAX; i++)
        expect_finished(crowd[i]);
}

STORY_WITH(even_they_stay_while_the_backlog_drains_and_once_it_is_small_enough, 1, "", play_once)
{
    begin(&unlimited);
    crowd_start(SPARED_MAX + 20);
    for (int i = 0; i < 20; i++) {
        es_sleep(3 * SECOND);
        expect_finished(crowd[i]);
    }
    es_sleep(GRACE_MS);
    for (int i = 20; i < SPARED_MAX + 20; i++)
        expect_finished(crowd[i]);
}

/* ---- connections ---- */

SIMULATED_STORY(an_idle_connection_lasts_75_s, "")
{
    begin(&web);
    const int fd = ask(GET("/none")), unused = ask("");
    EXPECT_INT(hear_status(fd, SECOND), 404);
    EXPECT_TEXT(hear(fd, 73 * SECOND), "");
    EXPECT_TEXT(hear(unused, 0), "");
    EXPECT_TEXT(hear(fd, 2 * SECOND), END);
    EXPECT_TEXT(hear(unused, SECOND), END);
}

ES_HTTP(small, .memory_limit_bytes = 4 << 20);
ES_HTTP(large_messages, .message_bytes_max = 1 << 30);
ES_HTTP(large_queue, .listener.max_queued_bytes = 1 << 30);
ES_HTTP(boundless, .memory_limit_bytes = SIZE_MAX);
ES_HTTP(chosen, .listener.memory_limit_bytes = 1 << 20);

static size_t connection_limit_of(const es_behaviour *site)
{
    return ((const es_listener_spec *)site->calls)->memory_limit_bytes;
}

TEST(a_connection_has_three_times_the_memory_of_its_largest_user)
{
    assert_int_equal(connection_limit_of(&web), 768 << 20);
    assert_int_equal(connection_limit_of(&small), 24 << 20); /* its send queue has 8 MiB */
    assert_int_equal(connection_limit_of(&large_messages), UINT64_C(3) << 30);
    assert_int_equal(connection_limit_of(&large_queue), UINT64_C(3) << 30);
    assert_true(connection_limit_of(&boundless) > INT64_MAX / 2);
    assert_int_equal(connection_limit_of(&chosen), 1 << 20);
}

/* ---- a stop ---- */

static void stops_listener(void)
{
    EXPECT_INT(es_stop_process(listener, es_am_shutdown, ES_INFINITY), ES_OK);
}

static bool download_outlasts_stop(const es_behaviour *site, const char *request)
{
    listener = es_start(site, 0);
    const int fd = ask(request);
    handler_await();
    const es_pid stopper = es_spawn(stops_listener);
    const bool is_complete = strstr(hear(fd, HOUR), "\r\n0\r\n\r\n");
    es_close(fd);
    wait_for_end(stopper);
    return is_complete;
}

SIMULATED_STORY(a_stop_lets_a_response_finish_for_20_s_or_its_longer_limit, "")
{
    begin(&web);
    EXPECT(download_outlasts_stop(&web, GET("/download?s=20")));
    EXPECT(!download_outlasts_stop(&web, GET("/download?s=23")));
    EXPECT(download_outlasts_stop(&patient, GET("/download?s=60")));
    EXPECT(!download_outlasts_stop(&patient, GET("/download?s=63")));
    EXPECT(download_outlasts_stop(&lingering, GET("/download?s=90")));
}

SIMULATED_STORY(at_the_end_of_a_stop_only_a_request_that_never_ran_gets_503, "")
{
    begin(&web);
    const int begun = ask(GET("/endless")), incomplete = ask("GET /hang HT");
    const es_pid handler = handler_await();
    es_sleep(SECOND);
    const es_pid stopper = es_spawn(stops_listener);
    EXPECT_INT(hear_status(begun, 22 * SECOND), 504);
    EXPECT_INT(hear_status(incomplete, SECOND), 503);
    wait_for_end(handler);
    wait_for_end(stopper);
}
