/* pressure.c - log calls wait while a handler's thread drains a full ring, but not for a slow or stuck one.
 *
 * The patience is an hour here, so that no result depends on the machine's load. A wrong wait hangs. */
#include <engset.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include "log/pressure.h"
#include "story.h"

enum { HOUR_MS = 3600000, LINES = 12000, CROWD = 1000, SLOT = ESI_PRESSURE_SLOTS - 1 };

static int ends[2];
static pthread_t reader;
static _Atomic(bool) may_read;
static int mixed_count; /* of lines "A=B;" in which A and B differ */

/* LINES of these fill the ring twice. */
static void log_lines(int count)
{
    for (int i = 0; i < count; i++)
        es_log(ES_LOG_NOTICE, "%100d", i);
}

static void *reader_main(void *unused)
{
    static char line[ESI_LOG_LINE_BYTES];
    while (!may_read)
        poll(NULL, 0, 1);
    FILE *file = fdopen(dup(ends[0]), "r");
    while (fgets(line, sizeof line, file)) {
        const char *middle = strchr(line, ';') ? strrchr(line, '=') : NULL;
        const size_t length = middle ? strcspn(middle + 1, ";") : 0;
        mixed_count += middle && memcmp(middle - length, middle + 1, length) != 0;
    }
    fclose(file);
    return unused;
}

/* Adds a handler whose pipe is not read before `may_read` is set. */
static void pipe_open(void)
{
    may_read = false;
    EXPECT(pipe2(ends, O_CLOEXEC) == 0);
    EXPECT(es_log_add_descriptor("pipe", ES_LOG_NOTICE, ES_LOG_TEXT, ends[1]) == ES_OK);
    EXPECT(pthread_create(&reader, NULL, reader_main, NULL) == 0);
}

static es_log_counts counts_of(const char *id)
{
    es_log_counts counts = {0};
    EXPECT(es_log_handler_counts(id, &counts) == ES_OK);
    return counts;
}

static es_log_counts pipe_close(void)
{
    may_read = true;
    EXPECT(es_log_flush(ES_INFINITY) == ES_OK);
    const es_log_counts counts = counts_of("pipe");
    EXPECT(es_log_remove_handler("pipe") == ES_OK);
    close(ends[1]);
    pthread_join(reader, NULL);
    close(ends[0]);
    EXPECT(!esi_pressure_is_on());
    return counts;
}

/* Waits until the count of events has stopped rising under pressure, or the ring has overflowed. */
static void await_full_ring(void)
{
    for (int64_t before = -1; counts_of("pipe").dropped == 0; es_sleep(20)) {
        const int64_t waiting = counts_of("pipe").waiting;
        if (esi_pressure_is_on() && waiting == before)
            return;
        before = waiting;
    }
}

/* ---- bursts ---- */

static void logs_all(void)
{
    log_lines(LINES);
}

static void logs_its_share(void)
{
    log_lines(LINES / CROWD);
}

static void logs_under_a_lock(void)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    log_lines(LINES);
    pthread_mutex_unlock(&lock);
}

static void destroy_and_log(void *unused)
{
    (void)unused;
    log_lines(LINES);
}

static void logs_in_a_destructor(void)
{
    es_must(es_own(ends, destroy_and_log));
}

static void *thread_main(void *unused)
{
    log_lines(LINES);
    return unused;
}

static void logs_in_a_thread(void)
{
    pthread_t thread;
    EXPECT(pthread_create(&thread, NULL, thread_main, NULL) == 0);
    pthread_join(thread, NULL);
}

static void expect_whole_burst(void (*body)(void), int count)
{
    static es_pid pids[CROWD];
    pipe_open();
    for (int i = 0; i < count; i++)
        pids[i] = es_spawn(body);
    await_full_ring();
    may_read = true;
    for (int i = 0; i < count; i++)
        wait_for_end(pids[i]);
    const es_log_counts counts = pipe_close();
    EXPECT(counts.dropped == 0);
    EXPECT(counts.handled >= LINES); /* the runtime may add warnings */
}

REAL_STORY(a_burst_loses_no_line, 1, "RES-13")
{
    expect_whole_burst(logs_all, 1);
    expect_whole_burst(logs_its_share, CROWD);
}

REAL_STORY(a_burst_loses_no_line_where_the_thread_must_wait, 1, "RES-13")
{
    expect_whole_burst(logs_under_a_lock, 1);
    expect_whole_burst(logs_in_a_destructor, 1);
    expect_whole_burst(logs_in_a_thread, 1);
}

static bool waits_without_a_thread(es_pid pid)
{
    es_info info;
    for (int i = 0; i < STORY_PATIENCE_MS && es_process_info(pid, &info); i++) {
        if (info.state == ES_STATE_WAITING)
            return true;
        es_sleep(1);
    }
    return false;
}

REAL_STORY(a_process_waits_without_a_thread_and_can_be_killed, 1, "")
{
    pipe_open();
    const es_pid killed = es_spawn(logs_all), survivor = es_spawn(logs_all);
    await_full_ring();
    EXPECT(waits_without_a_thread(killed));
    es_send_exit(killed, es_am_kill);
    wait_for_end(killed);
    may_read = true;
    wait_for_end(survivor);
    EXPECT(pipe_close().dropped == 0);
}

static char shared_text[] = "before"; /* as a thread-local buffer, which the next process overwrites */

static void logs_the_shared_text(void)
{
    es_log(ES_LOG_NOTICE, "before=%s;", shared_text);
}

/* The readers wait by now, but ThreadSanitizer does not see that order. */
static __attribute__((noinline, no_sanitize("thread"))) void shared_text_overwrite(void)
{
    *(volatile char *)shared_text = '!';
}

REAL_STORY(waiting_processes_share_threads_and_have_read_their_arguments, 1, "")
{
    es_pid pids[100];
    es_node_info node;
    pipe_open();
    const es_pid flooder = es_spawn(logs_all);
    await_full_ring();
    for (int i = 0; i < 100; i++)
        pids[i] = es_spawn(logs_the_shared_text);
    for (int i = 0; i < 100; i++)
        EXPECT(waits_without_a_thread(pids[i]));
    es_node_info_get(&node);
    EXPECT(node.dedicated_threads < 20);
    shared_text_overwrite();
    may_read = true;
    for (int i = 0; i < 100; i++)
        wait_for_end(pids[i]);
    wait_for_end(flooder);
    pipe_close();
    EXPECT(mixed_count == 0);
}

static void play_with_locks(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines the functions of pthreads, so no lock is counted");
    play_real(body);
}

STORY_WITH(the_holder_of_a_lock_is_not_switched_out, 1, "", play_with_locks)
{
    es_info info;
    pipe_open();
    const es_pid holder = es_spawn(logs_under_a_lock);
    await_full_ring();
    EXPECT(es_process_info(holder, &info));
    EXPECT(info.state != ES_STATE_WAITING);
    may_read = true;
    wait_for_end(holder);
    pipe_close();
}

/* ---- handlers for which nobody waits ---- */

REAL_STORY(a_stuck_reader_costs_a_pause_and_then_lines, 1, "RES-13")
{
    esi_pressure_patience_ms = 20;
    pipe_open();
    logs_all();
    logs_under_a_lock();
    EXPECT(pipe_close().dropped > 0);
    esi_pressure_patience_ms = HOUR_MS;
}

static es_err never_returns(const es_log_event *event, void *state)
{
    (void)event;
    *(_Atomic(bool) *)state = true;
    es_sleep(ES_INFINITY);
    return ES_OK;
}

REAL_STORY(nobody_waits_for_a_function, 1, "")
{
    static _Atomic(bool) is_called;
    EXPECT(es_log_add_handler("function", ES_LOG_NOTICE, never_returns, &is_called) == ES_OK);
    while (!is_called || counts_of("function").dropped == 0)
        log_lines(1);
}

/* ---- the rules, with a ring that only has positions ---- */

static struct esi_log_ring ring;
static _Atomic(bool) has_passed;

static void ring_fill(uint64_t eighths)
{
    ring.end = ring.first + eighths * ESI_LOG_RING_BYTES / 8 + 8;
    esi_pressure_note_push(SLOT, &ring);
}

static bool ring_drain(uint64_t eighths)
{
    ring.first += eighths * ESI_LOG_RING_BYTES / 8;
    return esi_pressure_note_take(SLOT, &ring);
}

static void *waiter_main(void *unused)
{
    esi_pressure_wait();
    has_passed = true;
    return unused;
}

static pthread_t waiter_start(void)
{
    pthread_t waiter;
    has_passed = false;
    assert_int_equal(pthread_create(&waiter, NULL, waiter_main, NULL), 0);
    return waiter;
}

TEST(a_writer_that_was_late_is_waited_for_again_after_it_was_in_time)
{
    esi_pressure_patience_ms = 0;
    ring_fill(7);
    esi_pressure_patience_ms = HOUR_MS;
    poll(NULL, 0, 1);
    assert_false(ring_drain(1));
    ring_fill(7);
    esi_pressure_wait();
    assert_false(ring_drain(1));
    assert_true(esi_pressure_is_on());
    assert_true(ring_drain(1));
    assert_false(esi_pressure_is_on());
}

TEST(a_call_that_has_waited_gets_ahead_of_a_flood_unless_the_ring_is_full)
{
    ring_fill(5);
    pthread_t waiter = waiter_start();
    for (; !has_passed; poll(NULL, 0, 1))
        esi_pressure_wake();
    pthread_join(waiter, NULL);

    ring_fill(6);
    assert_false(ring_drain(1));
    waiter = waiter_start();
    for (int i = 0; i < 50; i++) {
        esi_pressure_wake();
        poll(NULL, 0, 1);
    }
    assert_false(has_passed);
    assert_true(ring_drain(1));
    esi_pressure_wake();
    pthread_join(waiter, NULL);
}

int main(void)
{
    es_log_remove_handler("default");
    esi_pressure_patience_ms = HOUR_MS;
    return run_all_tests(NULL, NULL);
}
