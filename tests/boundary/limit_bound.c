/* limit_bound.c - the kill of a limit has its bound even if the holder of a lock never handles a signal. It needs
 * real threads, and so shortens that bound. */
#include "boundary.h"
#include "bounds.h"
#include "expect.h"
#include "listener/handler_control.h"
#include "proc/process/limit_kill.h"
#include "proc/schedule/schedule.h"

enum { BOUND_MS = 1500 }; /* longer than the second that any kill waits */

static pthread_mutex_t mutex;
static _Atomic(int) has_begun, may_continue;

static void play_briefly(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines the functions of pthreads in the program");
    mutex = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    has_begun = may_continue = false;
    esi_limit_kill_wait_ns = BOUND_MS * UINT64_C(1000000);
    play_past_limit(body);
}

static void expect_killed_at_bound(void (*holder)(void))
{
    const es_pid pid = es_spawn_opt(ES_WITH(.memory_limit_bytes = 1 << 20), holder);
    const es_ref monitor = es_monitor(pid);
    REPEAT_UNTIL(has_begun, es_sleep(1));
    const int64_t bound_ns = es_deadline_in_ms(BOUND_MS);
    esi_handler_kill_by_limit(pid);
    const bool is_killed = got_down(monitor, pid, es_am_killed);
    event_post(&may_continue);
    EXPECT(is_killed);
    EXPECT_COMPARE(es_now_ns(), >=, bound_ns);
    REPEAT_UNTIL(node_info().stranded == 0, es_sleep(1));
}

static void blocks(void)
{
    has_begun = true;
    event_await(&may_continue, 1);
}

static void holds_and_blocks(void)
{
    pthread_mutex_lock(&mutex);
    blocks();
}

STORY_WITH(a_holder_that_blocks_forever_is_killed_at_the_bound, 1, "", play_briefly)
{
    expect_killed_at_bound(holds_and_blocks);
}

static void blocks_as_neighbour(void)
{
    KEEP_THREAD();
    waits_for_go();
    blocks();
}

static void holds_beside_a_neighbour(void)
{
    const es_pid neighbour = start_waiting(blocks_as_neighbour);
    pthread_mutex_lock(&mutex);
    es_send(neighbour, go);
    waits();
}

STORY_WITH(so_is_one_whose_thread_another_process_blocks, 1, "", play_briefly)
{
    expect_killed_at_bound(holds_beside_a_neighbour);
}

static void *excludes(void *is_released)
{
    pthread_mutex_lock(&mutex);
    event_post(&has_begun);
    event_await(is_released, 1);
    pthread_mutex_unlock(&mutex);
    return NULL;
}

static void waits_for_lock(void)
{
    has_begun++;
    holds_and_blocks();
}

/* If the waiter is stranded first, this proves less, but does not fail. */
STORY_WITH(so_is_one_that_gets_its_lock_after_the_watchdog_has_seen_the_limit, 1, "", play_briefly)
{
    _Atomic(int) is_released = 0;
    pthread_t thread;
    EXPECT_INT(pthread_create(&thread, NULL, excludes, &is_released), 0);
    event_await(&has_begun, 1);
    const es_pid pid = es_spawn_opt(ES_WITH(.memory_limit_bytes = 1 << 20), waits_for_lock);
    const es_ref monitor = es_monitor(pid);
    REPEAT_UNTIL(has_begun == 2, es_sleep(1));
    esi_handler_kill_by_limit(pid);
    es_sleep(200); /* the watchdog sees it after 10 ms */
    event_post(&is_released);
    pthread_join(thread, NULL);
    EXPECT(got_down(monitor, pid, es_am_killed));
    event_post(&may_continue);
    REPEAT_UNTIL(node_info().stranded == 0, es_sleep(1));
}

static bool is_fatal_under_lock;

/* In the runtime, the signal stays in the inbox. */
static void exceeds_limit_under_lock(void)
{
    pthread_mutex_lock(&mutex);
    struct esi_process *self = esi_enter();
    const bool is_sent = esi_limit_kill_send(self->id);
    is_fatal_under_lock = esi_signals_must_end(self);
    esi_leave();
    EXPECT(is_sent);
    pthread_mutex_unlock(&mutex);
    waits();
}

/* The handler of the kill signal and the waits of libc ask that question. */
STORY_WITH(before_the_bound_an_unhandled_kill_is_not_fatal_for_a_running_holder, 1, "", play_briefly)
{
    is_fatal_under_lock = true;
    wait_for_end(es_spawn_opt(ES_WITH(.memory_limit_bytes = 1 << 20), exceeds_limit_under_lock));
    EXPECT(!is_fatal_under_lock);
}
