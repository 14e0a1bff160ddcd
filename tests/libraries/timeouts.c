/* timeouts.c - a library's own time limits hold after es_cooperate(), with the error that a thread gets. They do
 * so too beside a neighbour that blocks until the process has ended, also if the two share a thread. */
#include <errno.h>
#include <poll.h>
#include "callers.h"

enum { TIMEOUT_MS = 100, ATTEMPTS = 10 };

static const struct limit {
    const struct client *client;
    enum mock_mode mode;
    const char *error; /* a part of the library's message */
} limits[] = {
    /* connect_timeout */
    {&client_libpq, MOCK_NO_ACCEPT, "timeout expired"},
    {&client_libpq, MOCK_NO_HANDSHAKE, "timeout expired"},
    /* redisConnectWithTimeout() and redisSetTimeout(); both messages are from errno */
    {&client_hiredis, MOCK_NO_ACCEPT, "Connection timed out"},
    {&client_hiredis, MOCK_PLAIN, "Resource temporarily unavailable"},
    /* CURLOPT_TIMEOUT_MS */
    {&client_libcurl, MOCK_NO_ACCEPT, "Timeout was reached"},
    {&client_libcurl, MOCK_NO_HANDSHAKE, "Timeout was reached"},
    {&client_libcurl, MOCK_PLAIN, "Timeout was reached"},
    {&client_libcurl, MOCK_TLS, "Timeout was reached"},
};

static const struct limit *limit;
static _Atomic(pid_t) thread_before, thread_after, thread_blocked;
static int wake_neighbour[2];

static void expect_timeout(void *connection, int64_t start_ns)
{
    EXPECT(!client->echo(connection, MOCK_HOLD));
    if (!strstr(client->error(connection), limit->error))
        EXPECT_TEXT(client->error(connection), limit->error);
    /* Load can only make it later. libcurl rounds its times to milliseconds. */
    EXPECT(es_now_ns() - start_ns >= (TIMEOUT_MS - 2) * INT64_C(1000000));
}

static void times_out(void)
{
    const int64_t start_ns = es_now_ns();
    thread_before = gettid();
    expect_timeout(connection_open(limit->mode, TIMEOUT_MS), start_ns);
    thread_after = gettid();
}

static void times_out_on_its_thread(void)
{
    KEEP_THREAD();
    times_out();
}

/* AddressSanitizer leaves the address of errno in the frame, and a process that has it there does not move. The
 * array keeps that frame away from those of the next call. */
static void errno_set_in_deep_frame(int value, int depth)
{
    volatile char distance[1024] = {0};
    if (depth > distance[0])
        errno_set_in_deep_frame(value, depth - 1);
    else
        errno = value;
}

/* Blocks until the waiter has ended. If that one needs this thread, the section must move to another. */
static void blocks_its_thread(void)
{
    char byte;
    thread_blocked = gettid();
    errno_set_in_deep_frame(EDOM, 4);
    ES_BLOCKING {
        EXPECT_INT(poll(&(struct pollfd){wake_neighbour[0], POLLIN, 0}, 1, STORY_PATIENCE_MS), 1);
    }
    EXPECT_INT(errno, EDOM);
    EXPECT_INT(read(wake_neighbour[0], &byte, 1), 1);
}

static bool waits_or_has_ended(es_pid pid)
{
    es_info info;
    return !es_process_info(pid, &info) || info.state == ES_STATE_WAITING;
}

static void times_out_alone(void)
{
    es_ref monitor;
    cooperate();
    es_spawn_monitor(&monitor, times_out);
    expect_ends(1, es_am_normal);
}

/* Returns whether the two have shared a thread. Under load its limit may expire before the neighbour runs. */
static bool times_out_beside_a_neighbour(void (*function)(void))
{
    es_ref monitor;
    const es_pid waiter = es_spawn_monitor(&monitor, function);
    EXPECT_SOON(waits_or_has_ended(waiter));
    es_spawn_monitor(&monitor, blocks_its_thread);
    expect_ends(1, es_am_normal);
    EXPECT_INT(write(wake_neighbour[1], "", 1), 1);
    expect_ends(1, es_am_normal);
    return thread_blocked == thread_before && thread_after == thread_before;
}

static void times_out_below_the_limit(void)
{
    cooperate();
    times_out_beside_a_neighbour(times_out);
}

static void times_out_in_a_shared_thread(void)
{
    bool has_shared = false;
    cooperate();
    use_up_dedicated_threads();
    for (int i = 0; i < ATTEMPTS && !has_shared && !story_notes.failures; i++)
        has_shared = times_out_beside_a_neighbour(times_out_on_its_thread);
    EXPECT(has_shared);
}

/* With one scheduler the neighbour runs in the thread in which the waiter ran last. */
static void play_each_limit(void (*body)(void), int dedicated_thread_limit)
{
    const es_options options = {.schedulers = 1, .dedicated_thread_limit = dedicated_thread_limit};
    for (limit = limits; limit < limits + sizeof limits / sizeof *limits; limit++) {
        if (limit->client != client)
            continue;
        story_begin(body);
        story_check(es_run(story_first, NULL, &options), limit->error, 0);
    }
}

CASE(each_limit_gives_its_error, 1, "")
{
    play_each_limit(times_out_alone, 0);
}

CASE(each_limit_gives_its_error_beside_a_neighbour_that_blocks, 1, "")
{
    assert_int_equal(pipe(wake_neighbour), 0);
    play_each_limit(times_out_below_the_limit, 0);
    play_each_limit(times_out_in_a_shared_thread, 1);
}

int main(int argc, char **argv)
{
    callers_init(argc, argv);
    return run_all_tests(NULL, NULL);
}
