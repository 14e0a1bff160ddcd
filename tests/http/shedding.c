/* shedding.c - what happens to a route whose handlers are late. The clock is virtual. */
#include "bounds.h"
#include "http/backlog.h"
#include "http/thread_queue.h"
#include "proc/affinity/thread_gate.h"
#include "simulated_client.h"

enum { LATE_MAX = 3, LIMIT_MS = 100, GRACE_MS = 2 * SECOND, WORK_MS = 300 };
enum { SOON_MS = 10 }; /* more than the longest simulated round trip */

static bool backend_hangs;
static int before_count, after_count, cleanup_count, work_count, return_count;
static es_mutex mutex;
static int stuck_count;

static void backend_get(es_http *request)
{
    while (backend_hangs && !es_http_query(request, "cached"))
        es_sleep(10);
    es_http_respond(request, atoi(es_http_query(request, "status") ?: "200"), NULL, "");
}

static void queue_get(es_http *request)
{
    (void)!es_mutex_lock(&mutex); /* its last holder may have been killed */
    if (!es_http_query(request, "checks") || !es_http_is_late(request)) {
        es_sleep(WORK_MS);
        work_count++;
    }
    es_mutex_unlock(&mutex);
    return_count++;
    es_http_respond(request, 200, NULL, "");
}

static void mixed_get(es_http *request)
{
    if (!es_http_query(request, "hangs")) {
        queue_get(request);
        return;
    }
    es_send(test, ES_TUPLE(began, es_self()));
    es_sleep(ES_INFINITY);
}

/* Wakes up at the moment of its time limit. */
static void punctual_get(es_http *request)
{
    while (es_now_ns() < es_http_deadline_ns(request))
        es_sleep(1);
    const bool is_late = es_http_is_late(request);
    es_http_respond(request, is_late ? 500 : 200, NULL, "");
}

static void begun_get(es_http *request)
{
    if (es_http_query(request, "streams"))
        EXPECT_INT(es_http_try_begin(request, 202, "text/plain"), ES_OK);
    es_send(test, ES_TUPLE(began, es_self()));
    es_sleep(GRACE_MS / 2);
}

static void endless_get(es_http *request)
{
    es_http_configure(request, .request_ms = ES_INFINITY);
    es_sleep(10 * LIMIT_MS);
    es_http_respond(request, es_http_is_late(request) ? 500 : 200, NULL, "");
}

static int free_thread_count, served_count;
static es_pid front;

static void numbered_get(es_http *request)
{
    EXPECT_INT(atoi(es_http_query(request, "number")), served_count++);
    es_sleep(SECOND / 2);
    es_http_respond(request, 200, NULL, "");
}

static void before(es_http *request)
{
    before_count++;
    if (es_http_query(request, "redirects"))
        es_http_respond(request, 302, NULL, "");
    while (backend_hangs && es_http_query(request, "logs_in"))
        es_sleep(10);
}

static void after(es_http *request, int status)
{
    (void)request, (void)status;
    after_count++;
}

static void cleanup(es_http *request)
{
    (void)request;
    cleanup_count++;
}

#define SITE                                                                                         \
    .listener = {.address = "127.0.0.1:0"}, .before = before, .after = after, .cleanup = cleanup,    \
    ES_ROUTES({"GET /backend/{rest...}", backend_get}, {"GET /other", backend_get},                  \
              {"GET /queue", mixed_get}, {"GET /endless", endless_get}, {"GET /live", es_http_live}, \
              {"GET /numbered", numbered_get}, {"GET /punctual", punctual_get}, {"GET /begun", begun_get})
ES_HTTP(web, SITE, .request_ms = LIMIT_MS, .grace_ms = GRACE_MS, .late_max = LATE_MAX);
ES_HTTP(twin, SITE, .request_ms = LIMIT_MS, .grace_ms = GRACE_MS, .late_max = LATE_MAX);
ES_HTTP(plain, SITE, .request_ms = LIMIT_MS);
ES_HTTP(unlimited, SITE, .request_ms = LIMIT_MS, .grace_ms = GRACE_MS, .late_max = ES_INFINITY);
ES_HTTP(impatient, SITE, .request_ms = LIMIT_MS, .grace_ms = 1, .late_max = LATE_MAX);
ES_HTTP(patient, SITE, .request_ms = SECOND);
ES_HTTP(forgiving, SITE, .request_ms = LIMIT_MS, .grace_ms = ES_INFINITY, .late_max = LATE_MAX);
ES_HTTP(identified, .listener = {.address = "127.0.0.1:0"}, .before = es_http_identify,
        .request_ms = LIMIT_MS, .late_max = LATE_MAX, ES_ROUTES({"GET /", backend_get}));
ES_HTTP(invalid, SITE, .request_ms = LIMIT_MS, .late_max = -2);

int count_stuck(void) __asm__("__wrap_esi_stuck_count");

int count_stuck(void)
{
    return stuck_count;
}

enum esi_gate check_gate(const void *route, uint64_t *holder) __asm__("__wrap_esi_thread_gate_check");

enum esi_gate check_gate(const void *route, uint64_t *holder)
{
    const es_http_route *row = route;
    *holder = 0;
    if (row->function != numbered_get)
        return ESI_GATE_OPEN;
    if (es_pid_is_none(front))
        front = es_self();
    EXPECT(es_pid_equal(front, es_self())); /* another one might take the next thread */
    if (free_thread_count == 0)
        return ESI_GATE_WAIT;
    free_thread_count--;
    front = ES_NO_PID;
    return ESI_GATE_OPEN;
}

static void begin(const es_behaviour *site)
{
    backend_hangs = true;
    before_count = after_count = cleanup_count = work_count = return_count = stuck_count = 0;
    free_thread_count = served_count = 0;
    front = ES_NO_PID;
    mutex = (es_mutex){0};
    site_start(site);
}

/* Every record is freed with its last late handler. */
static void end(void)
{
    backend_hangs = false;
    es_sleep(100 * SECOND);
    EXPECT_INT(esi_http_backlog_bits, 0);
}

/* Returns the response that comes at once. "": the request has passed, and waits. */
static const char *ask_briefly(const char *request)
{
    return hear(ask(request), SOON_MS);
}

static bool is_shed(const char *request)
{
    return strstr(ask_briefly(request), "\r\nRetry-After: 1\r\n");
}

static void make_late(const char *request, int count)
{
    int fd = -1;
    for (int i = 0; i < count; i++)
        fd = ask(request);
    EXPECT_INT(hear_status(fd, LIMIT_MS + SOON_MS), 504);
}

/* Opens the breaker, and uses up the probe. */
static void open_breaker(const char *request)
{
    make_late(request, LATE_MAX);
    EXPECT(!is_shed(request));
    EXPECT(is_shed(request));
}

/* ---- the breaker ---- */

SIMULATED_STORY(a_route_that_hangs_rejects_requests_without_the_middleware, "")
{
    begin(&web);
    make_late(GET("/backend/"), LATE_MAX - 1);
    for (int i = 0; i < 3; i++)
        EXPECT(!is_shed(GET("/backend/?cached&status=500")));
    make_late(GET("/backend/"), 1);
    EXPECT(!is_shed(GET("/backend/")));
    before_count = after_count = cleanup_count = 0;
    const char *response = ask_briefly(GET("/backend/"));
    EXPECT(strstr(response, "HTTP/1.1 503 "));
    EXPECT(strstr(response, "\r\nRetry-After: 1\r\n"));
    EXPECT_INT(before_count + after_count + cleanup_count, 0);
    end();
}

SIMULATED_STORY(by_default_the_breaker_opens_at_16, "")
{
    begin(&plain);
    make_late(GET("/backend/"), 15);
    for (int i = 0; i < 3; i++)
        EXPECT(!is_shed(GET("/backend/?cached&status=500")));
    make_late(GET("/backend/"), 1);
    EXPECT(!is_shed(GET("/backend/")));
    EXPECT(is_shed(GET("/backend/")));
    end();
}

SIMULATED_STORY(a_rejected_request_still_gets_its_id, "")
{
    begin(&identified);
    open_breaker(GET("/"));
    const char *response = ask_briefly(GET("/"));
    EXPECT(strstr(response, "HTTP/1.1 503 "));
    EXPECT(strstr(response, "\r\nX-Request-Id: "));
    end();
}

SIMULATED_STORY(other_routes_and_sites_are_not_affected, "")
{
    begin(&web);
    open_breaker(GET("/backend/"));
    for (int i = 0; i < 3; i++)
        EXPECT(!is_shed(GET("/other")));
    listener = es_start(&twin, 0);
    for (int i = 0; i < 3; i++)
        EXPECT(!is_shed(GET("/backend/")));
    end();
}

SIMULATED_STORY(a_route_serves_again_when_its_backend_returns_and_sheds_a_second_time, "")
{
    begin(&web);
    for (int i = 0; i < 2; i++) {
        backend_hangs = true;
        open_breaker(GET("/backend/"));
        backend_hangs = false;
        es_sleep(20);
        for (int j = 0; j < 5; j++)
            EXPECT_INT(hear_status(ask(GET("/backend/")), SOON_MS), 200);
    }
    end();
}

SIMULATED_STORY(a_route_whose_other_requests_succeed_does_not_shed, "")
{
    begin(&web);
    make_late(GET("/backend/"), LATE_MAX);
    for (int i = 0; i < 10; i++) {
        EXPECT_INT(hear_status(ask(GET("/backend/?cached")), SOON_MS), 200);
        make_late(GET("/backend/"), LATE_MAX);
    }
    end();
}

SIMULATED_STORY(an_error_of_the_server_uses_up_a_probe, "")
{
    begin(&web);
    make_late(GET("/backend/"), LATE_MAX);
    EXPECT_INT(hear_status(ask(GET("/backend/?cached&status=500")), SOON_MS), 500);
    EXPECT(is_shed(GET("/backend/?cached&status=500")));
    end();
}

SIMULATED_STORY(an_error_of_the_client_or_a_response_of_the_middleware_is_neither_a_success_nor_a_probe, "")
{
    begin(&web);
    make_late(GET("/backend/"), LATE_MAX);
    for (int i = 0; i < 5; i++) {
        EXPECT_INT(hear_status(ask(GET("/backend/?cached&status=400")), SOON_MS), 400);
        EXPECT_INT(hear_status(ask(GET("/backend/?redirects")), SOON_MS), 302);
    }
    EXPECT(!is_shed(GET("/backend/")));
    EXPECT(is_shed(GET("/backend/")));
    end();
}

SIMULATED_STORY(the_response_of_a_late_handler_is_no_success, "")
{
    begin(&web);
    make_late(GET("/queue"), 2);
    make_late(GET("/queue"), LATE_MAX + 1);
    REPEAT_UNTIL(return_count == 3, es_sleep(1));
    EXPECT(!is_shed(GET("/queue")));
    EXPECT(is_shed(GET("/queue")));
    end();
}

SIMULATED_STORY(another_client_gets_a_probe_of_its_own, "")
{
    const char *forwarded = "GET /backend/ HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 10.0.0.1\r\n\r\n";
    begin(&web);
    open_breaker(GET("/backend/"));
    EXPECT(!is_shed(forwarded));
    EXPECT(is_shed(forwarded));
    end();
}

SIMULATED_STORY(so_does_another_url_whose_success_frees_its_route, "")
{
    const char *others[] = {GET("/backend/b"), GET("/backend/?b"),
                            "GET /backend/ HTTP/1.1\r\nHost: b\r\n\r\n"};
    begin(&web);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        backend_hangs = true;
        open_breaker(GET("/backend/"));
        EXPECT(!is_shed(others[i]));
        EXPECT(is_shed(others[i]));
        end();
    }
    backend_hangs = true;
    open_breaker(GET("/backend/"));
    for (int i = 0; i < 5; i++)
        EXPECT_INT(hear_status(ask(GET("/backend/?cached")), SOON_MS), 200);
    end();
}

SIMULATED_STORY(a_path_that_is_too_long_for_the_log_counts_for_its_route, "")
{
    char request[1000];
    snprintf(request, sizeof request, GET("/backend/%0500d"), 0);
    begin(&web);
    open_breaker(request);
    end();
}

SIMULATED_STORY(the_paths_without_a_route_share_a_breaker_for_the_middleware, "")
{
    begin(&web);
    open_breaker(GET("/a?logs_in"));
    EXPECT(!is_shed(GET("/b?logs_in")));
    EXPECT(is_shed(GET("/c")));
    EXPECT(!is_shed(GET("/other")));
    end();
}

SIMULATED_STORY(nothing_is_shed_with_infinity_or_after_the_kills, "")
{
    const es_behaviour *sites[] = {&unlimited, &impatient};
    begin(&web);
    for (size_t i = 0; i < sizeof sites / sizeof *sites; i++) {
        listener = es_start(sites[i], 0);
        make_late(GET("/backend/"), 20);
        for (int j = 0; j < 3; j++)
            EXPECT(!is_shed(GET("/backend/")));
    }
    end();
}

SIMULATED_STORY(a_negative_limit_fails_the_start, "")
{
    es_pid pid;
    EXPECT(es_try_start(NULL, &invalid, 0, &pid, NULL) != ES_OK);
}

SIMULATED_STORY(a_metric_names_the_route_and_where_its_handlers_wait, "")
{
    begin(&web);
    open_breaker(GET("/backend/"));
    EXPECT(strstr(es_metrics_text(),
                  "http_shed_requests_total{route=\"GET /backend/{rest...}\",waits_in=\"backend_get\"} "));
    end();
}

/* ---- the grace ---- */

enum { BACKLOG = 40 }; /* six times what fits into the grace */

SIMULATED_STORY(an_explicit_grace_ends_although_the_backlog_drains, "")
{
    begin(&unlimited);
    make_late(GET("/queue"), BACKLOG);
    end();
    EXPECT_COMPARE(return_count, <=, (LIMIT_MS + GRACE_MS) / WORK_MS + 1);
}

static void play_with_few_processes(void (*body)(void))
{
    story_begin(body);
    const int status = es_run_simulated(1, story_first, NULL, &(es_options){.process_limit = 100}, NULL);
    story_check(status, "simulated", 1);
}

STORY_WITH(an_endless_grace_kills_no_handler_at_the_process_limit, 1, "", play_with_few_processes)
{
    es_pid handler, filler;
    begin(&forgiving);
    const int fd = ask(GET("/queue?hangs"));
    EXPECT(got(ES_TUPLE(began, &handler)));
    do
        filler = es_spawn(waits);
    while (!es_pid_is_none(filler));
    EXPECT_INT(hear_status(fd, LIMIT_MS + SOON_MS), 504);
    EXPECT(es_is_alive(handler));
    es_send_exit(handler, es_am_kill);
}

SIMULATED_STORY(a_handler_that_checks_its_deadline_skips_the_work, "")
{
    begin(&web);
    make_late(GET("/queue?checks"), BACKLOG);
    es_sleep(WORK_MS);
    EXPECT_INT(return_count, BACKLOG);
    EXPECT_INT(work_count, 1);
    EXPECT_INT(hear_status(ask(GET("/endless")), 2 * SECOND), 200);
    end();
}

SIMULATED_STORY(the_client_of_a_handler_that_finds_itself_late_gets_504, "")
{
    begin(&unlimited);
    for (int i = 0; i < 20; i++) {
        const int64_t status = hear_status(ask(GET("/punctual")), LIMIT_MS + 2 * SOON_MS);
        EXPECT(status == 200 || status == 504);
    }
    end();
}

static bool may_lose_transaction(const es_behaviour *site, const char *request)
{
    es_pid handler = ES_NO_PID;
    listener = es_start(site, 0);
    ask(request);
    EXPECT(got(ES_TUPLE(began, &handler)));
    es_sleep(2 * LIMIT_MS);
    return esi_is_revocable(handler);
}

SIMULATED_STORY(each_late_handler_may_lose_its_transaction, "")
{
    begin(&web);
    EXPECT(may_lose_transaction(&unlimited, GET("/begun")));
    EXPECT(may_lose_transaction(&twin, GET("/begun?streams")));
    EXPECT(may_lose_transaction(&plain, GET("/begun")));
    EXPECT(!may_lose_transaction(&patient, GET("/begun")));
    end();
}

/* ---- threads ---- */

static int ask_and_await_queue(int number)
{
    char request[100];
    snprintf(request, sizeof request, GET("/numbered?number=%d"), number);
    const int before = esi_http_queued_count, fd = ask(request);
    REPEAT_UNTIL(esi_http_queued_count > before || served_count > number, es_sleep(1));
    return fd;
}

SIMULATED_STORY(requests_get_threads_in_order, "")
{
    int fds[3];
    begin(&patient);
    esi_http_queued_count++; /* the real gate is open */
    for (int i = 0; i < 3; i++)
        fds[i] = ask_and_await_queue(i);
    es_sleep(2 * SOON_MS);
    EXPECT_INT(served_count, 0);
    for (int i = 1; i <= 3; i++) {
        free_thread_count++;
        REPEAT_UNTIL(served_count == i, es_sleep(1));
    }
    for (int i = 0; i < 3; i++)
        EXPECT_INT(hear_status(fds[i], SECOND + SOON_MS), 200);
    EXPECT_INT(--esi_http_queued_count, 0);
    end();
}

SIMULATED_STORY(the_wait_for_a_thread_counts_toward_the_time_limit, "")
{
    begin(&patient);
    esi_http_queued_count++;
    const int fd = ask_and_await_queue(0);
    es_sleep(3 * SECOND / 4);
    free_thread_count++;
    EXPECT_INT(hear_status(fd, SECOND / 4 + SOON_MS), 504);
    EXPECT_INT(served_count, 1);
    EXPECT_INT(--esi_http_queued_count, 0);
    end();
}

SIMULATED_STORY(a_request_that_gets_no_thread_is_rejected_before_it_is_late, "")
{
    begin(&web);
    esi_http_queued_count++;
    const int fd = ask_and_await_queue(0);
    EXPECT(!is_shed(GET("/other")));
    before_count = 0;
    EXPECT(strstr(hear(fd, LIMIT_MS - 2 * SOON_MS), "\r\nRetry-After: 1\r\n"));
    EXPECT_INT(before_count, 0);
    EXPECT_INT(--esi_http_queued_count, 0);
    end();
}

/* ---- the liveness probe ---- */

static int64_t live_after(int64_t time_ms, int count)
{
    es_sleep(time_ms);
    stuck_count = count;
    return hear_status(ask(GET("/live")), SOON_MS);
}

SIMULATED_STORY(the_probe_fails_while_over_64_processes_stay_stuck_for_20_s, "")
{
    begin(&web);
    for (int i = 0; i < 2; i++) {
        EXPECT_INT(live_after(0, 64), 204);
        EXPECT_INT(live_after(30 * SECOND, 64), 204);
        EXPECT_INT(live_after(0, 65), 204);
        EXPECT_INT(live_after(19 * SECOND, 65), 204);
        EXPECT_INT(live_after(2 * SECOND, 65), 503);
    }
    EXPECT_INT(live_after(0, 0), 204);
}
