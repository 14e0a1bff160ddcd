/* limit.c - proves what holds at and past the limit of dedicated threads, and for waits in libc. */
#include <semaphore.h>
#include <threads.h>
#include "affinity.h"

enum { LIMIT = 3, CROWD = 40 };

#define LIMITED_STORY(name, count) NODE_STORY(name, .schedulers = (count), .dedicated_thread_limit = LIMIT)

/* Shares its thread, so it cannot rely on the thread's variables. */
static void stays_on_its_thread(void)
{
    KEEP_THREAD();
    const pid_t thread = gettid();
    waits_for_go();
    for (int i = 0; i < CROWD; i++) {
        es_yield();
        EXPECT_INT(gettid(), thread);
    }
}

static void expect_shared_past_limit(void)
{
    const struct crowd first = crowd_start(LIMIT, waits_pinned);
    EXPECT_DEDICATED(LIMIT);
    const struct crowd others = crowd_start(CROWD, stays_on_its_thread);
    EXPECT_INT(node_info().dedicated_threads, LIMIT);
    EXPECT_COMPARE(node_info().threads, <, LIMIT + CROWD / 2);
    crowd_finish(others);
    crowd_finish(first);
}

LIMITED_STORY(further_processes_share_threads_and_the_first_ones_keep_theirs, 1)
{
    expect_shared_past_limit();
}

LIMITED_STORY(they_also_do_so_on_several_schedulers, 4)
{
    expect_shared_past_limit();
}

static void waits_with_lock_again_and_again(void)
{
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    waits_with_own_thread();
    for (int i = 0; i < CROWD; i++)
        waits_with_own_thread();
    pthread_mutex_unlock(&mutex);
}

LIMITED_STORY(a_process_does_not_lose_its_thread_between_two_waits, 1)
{
    if (ESI_TSAN) /* it defines the functions of pthreads in the program */
        return;
    const struct crowd first = crowd_start(LIMIT, waits_with_lock_again_and_again);
    EXPECT_DEDICATED(LIMIT);
    const struct crowd others = crowd_start(CROWD, stays_on_its_thread);
    for (int i = 0; i < CROWD; i++) {
        for (int k = 0; k < LIMIT; k++)
            es_send(first.pids[k], go);
        es_sleep(1);
    }
    crowd_finish(first);
    crowd_finish(others);
}

LIMITED_STORY(below_the_limit_again_new_processes_avoid_the_shared_threads, 1)
{
    const struct crowd first = crowd_start(LIMIT, waits_pinned);
    EXPECT_DEDICATED(LIMIT);
    const struct crowd sharers = crowd_start(1, stays_on_its_thread);
    crowd_finish(first);
    const struct crowd later = crowd_start(LIMIT - 1, waits_pinned);
    EXPECT_DEDICATED(LIMIT);
    crowd_finish(later);
    crowd_finish(sharers);
}

/* ---- pins ---- */

static _Atomic(int) pinned_count;

static void counts_and_waits_pinned(void)
{
    es_pin();
    EXPECT_COMPARE(++pinned_count, <=, LIMIT);
    waits_with_own_thread();
    pinned_count--;
    if (es_self().id % 2) /* the others give their threads back by their exit */
        es_unpin();
}

static void expect_pins_in_turn(void)
{
    const struct crowd crowd = crowd_start(4 * LIMIT, counts_and_waits_pinned);
    REPEAT_UNTIL(pinned_count == LIMIT, es_sleep(1));
    crowd_finish(crowd);
}

LIMITED_STORY(at_the_limit_a_pin_waits_for_a_thread_of_its_own, 1)
{
    expect_pins_in_turn();
}

LIMITED_STORY(it_also_does_so_on_several_schedulers, 4)
{
    expect_pins_in_turn();
}

LIMITED_STORY(a_process_that_waits_for_a_pin_leaves_a_shared_thread_or_can_be_killed, 1)
{
    const struct crowd first = crowd_start(LIMIT, waits_pinned);
    const struct crowd sharers = crowd_start(2, stays_on_its_thread);
    const struct crowd later = crowd_start(2, waits_pinned);
    crowd_kill(crowd_start(2, waits_pinned));
    crowd_finish(first);
    crowd_finish(later);
    crowd_finish(sharers);
}

static void pins_while_it_keeps_a_shared_thread(void)
{
    KEEP_THREAD();
    es_pin();
}

LIMITED_STORY(one_that_cannot_leave_exits_with_system_limit, 1)
{
    const struct crowd first = crowd_start(LIMIT, waits_pinned);
    const struct crowd sharers = crowd_start(1, stays_on_its_thread);
    EXPECT(ends_with(pins_while_it_keeps_a_shared_thread, es_am_system_limit));
    crowd_finish(sharers);
    crowd_finish(first);
}

/* ---- both limits together ---- */

enum { SCHEDULERS = 4, SPARES = 2, BLOCKERS = 200 };
static _Atomic(int) blocked_count;

static void blocks_within_limits(void)
{
    int count;
    ES_BLOCKING {
        count = ++blocked_count;
        usleep(2000);
        blocked_count--;
    }
    EXPECT_COMPARE(count, <=, SCHEDULERS + SPARES + LIMIT);
}

NODE_STORY(no_more_processes_block_than_the_limits_allow, .schedulers = SCHEDULERS,
           .spare_thread_limit = SPARES, .dedicated_thread_limit = LIMIT)
{
    es_par {
        for (int i = 0; i < BLOCKERS; i++)
            es_branch(blocks_within_limits);
    }
}

/* ---- condition variables and semaphores ---- */

static sem_t semaphore;
static _Atomic(int) waiter_count;

static void takes_semaphore(void)
{
    waiter_count++;
    while (sem_wait(&semaphore) != 0)
        continue;
}

static void takes_semaphore_with_own_thread(void)
{
    expect_own_thread_during(takes_semaphore);
}

static struct crowd waiters_start(long count, void (*function)(void))
{
    es_ref monitor;
    const struct crowd crowd = {es_alloc((size_t)count * sizeof(es_pid)), count};
    waiter_count = 0;
    for (long i = 0; i < count; i++)
        crowd.pids[i] = es_spawn_monitor(&monitor, function);
    REPEAT_UNTIL(waiter_count == count, es_sleep(1));
    return crowd;
}

static void play_with_one_spare(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines the functions of pthreads in the program");
    play_with(body, &(es_options){.schedulers = 1, .spare_thread_limit = 1, .dedicated_thread_limit = LIMIT});
}

STORY_WITH(below_the_limit_a_semaphore_is_the_real_one, 1, "", play_with_one_spare)
{
    sem_init(&semaphore, 0, 0);
    const struct crowd crowd = waiters_start(LIMIT, takes_semaphore_with_own_thread);
    EXPECT_DEDICATED(LIMIT);
    for (int i = 0; i < LIMIT; i++) {
        EXPECT(!is_waiting(crowd.pids[i]));
        sem_post(&semaphore);
    }
    crowd_expect_exits(crowd, es_am_normal);
}

STORY_WITH(more_waiters_than_threads_do_not_stall_the_process_that_wakes_them, 1, "", play_with_one_spare)
{
    sem_init(&semaphore, 0, 0);
    const struct crowd crowd = waiters_start(CROWD, takes_semaphore);
    for (int i = 0; i < CROWD; i++)
        sem_post(&semaphore);
    crowd_expect_exits(crowd, es_am_normal);
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void locks_and_waits(void)
{
    waiter_count++;
    pthread_mutex_lock(&mutex);
    waits_for_go();
    pthread_mutex_unlock(&mutex);
}

STORY_WITH(waiters_for_a_lock_do_not_stall_its_holder_when_the_spares_run_out, 1, "", play_with_one_spare)
{
    crowd_finish(waiters_start(LIMIT + 1, locks_and_waits));
}

static FILE *stream;

static void locks_stream_and_waits(void)
{
    flockfile(stream);
    waits_for_go();
    funlockfile(stream);
}

static void prints(void)
{
    waiter_count++;
    fprintf(stream, "%d\n", waiter_count);
}

STORY_WITH(nor_do_those_for_a_lock_that_libc_takes_itself, 1, "", play_with_one_spare)
{
    stream = fopen("/dev/null", "we");
    const struct crowd holder = crowd_start(1, locks_stream_and_waits);
    EXPECT_DEDICATED(1);
    const struct crowd printers = waiters_start(LIMIT, prints);
    crowd_finish(holder);
    crowd_expect_exits(printers, es_am_normal);
    fclose(stream);
}

static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;

/* An emulated wait that is not woken times out at this deadline, or returns by itself after a second. */
static void expects_signal(void)
{
    enum { LATER_NS = 900000000, NS_PER_S = 1000000000 };
    struct timespec end;
    clock_gettime(CLOCK_MONOTONIC, &end);
    end.tv_sec += (end.tv_nsec + LATER_NS) / NS_PER_S;
    end.tv_nsec = (end.tv_nsec + LATER_NS) % NS_PER_S;
    pthread_mutex_lock(&mutex);
    const int result = pthread_cond_clockwait(&condition, &mutex, CLOCK_MONOTONIC, &end);
    pthread_mutex_unlock(&mutex);
    if (result == ETIMEDOUT)
        es_exit(es_am_timeout);
}

/* A stalled machine can make a waiter time out before its signal. A lost signal does so in every try. */
static void expect_signalled(void (*signal_both)(struct crowd waiters))
{
    enum { TRIES = 10 };
    const struct crowd first = crowd_start(LIMIT, waits_pinned);
    EXPECT_DEDICATED(LIMIT);
    bool has_timed_out = true;
    for (int i = 0; i < TRIES && has_timed_out; i++) {
        es_ref monitors[2];
        es_pid pids[2];
        for (int k = 0; k < 2; k++) {
            pids[k] = es_spawn_monitor(&monitors[k], expects_signal);
            REPEAT_UNTIL(is_waiting(pids[k]) || !es_is_alive(pids[k]), es_yield());
        }
        signal_both((struct crowd){pids, 2});
        EXPECT(got_down(monitors[0], pids[0], ES_ANY));
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitors[1], ES_ANY, ES_ANY, es_am_normal))
                has_timed_out = false;
            es_case(ES_TUPLE(es_am_DOWN, monitors[1], ES_ANY, ES_ANY, es_am_timeout))
                has_timed_out = true;
        }
    }
    EXPECT(!has_timed_out);
    crowd_finish(first);
}

static void signals_twice(struct crowd waiters __attribute__((unused)))
{
    pthread_cond_signal(&condition);
    pthread_cond_signal(&condition);
}

STORY_WITH(two_signals_wake_two_emulated_waits, 1, "", play_with_one_spare)
{
    expect_signalled(signals_twice);
}

static void kills_the_first_and_signals(struct crowd waiters)
{
    es_send_exit(waiters.pids[0], es_am_kill);
    pthread_cond_signal(&condition);
}

STORY_WITH(a_killed_waiter_passes_its_signal_on, 1, "", play_with_one_spare)
{
    expect_signalled(kills_the_first_and_signals);
}

/* ---- kills ---- */

enum { WAIT_KINDS = 8 };
static mtx_t c11_mutex;
static cnd_t c11_condition;

static void waits_for_condition(int kind, const struct timespec *end)
{
    pthread_mutex_lock(&mutex);
    if (kind == 0)
        pthread_cond_wait(&condition, &mutex);
    else if (kind == 1)
        pthread_cond_timedwait(&condition, &mutex, end);
    else
        pthread_cond_clockwait(&condition, &mutex, CLOCK_MONOTONIC, end);
}

static void waits_for_c11_condition(int kind, const struct timespec *end)
{
    mtx_lock(&c11_mutex);
    if (kind == 0)
        cnd_wait(&c11_condition, &c11_mutex);
    else
        cnd_timedwait(&c11_condition, &c11_mutex, end);
}

static void waits_for_semaphore(int kind, const struct timespec *end)
{
    if (kind == 0)
        sem_wait(&semaphore);
    else if (kind == 1)
        sem_timedwait(&semaphore, end);
    else
        sem_clockwait(&semaphore, CLOCK_MONOTONIC, end);
}

static int wait_kind;
static _Atomic(int) return_count;

/* Nothing ends the wait, and the result is not checked. */
static void waits_in_vain(void)
{
    const struct timespec end = {.tv_sec = time(NULL) + 3600};
    waiter_count++;
    if (wait_kind < 3)
        waits_for_condition(wait_kind, &end);
    else if (wait_kind < 5)
        waits_for_c11_condition(wait_kind - 3, &end);
    else
        waits_for_semaphore(wait_kind - 5, &end);
    return_count++;
}

static void waits_in_vain_in_a_block(void)
{
    ES_BLOCKING {
        waits_in_vain();
    }
}

static void waiters_prepare(void)
{
    sem_init(&semaphore, 0, 0);
    mtx_init(&c11_mutex, mtx_plain);
    cnd_init(&c11_condition);
    return_count = 0;
}

PTHREAD_STORY(a_kill_terminates_a_real_wait_and_leaves_the_mutex_unlocked)
{
    waiters_prepare();
    for (wait_kind = 0; wait_kind < WAIT_KINDS; wait_kind++) {
        REPEAT_UNTIL(node_info().dedicated_threads == 0, es_sleep(1));
        const struct crowd crowd =
            waiters_start(LIMIT, wait_kind % 2 ? waits_in_vain : waits_in_vain_in_a_block);
        EXPECT_DEDICATED(LIMIT);
        crowd_kill(crowd);
        EXPECT_INT(node_info().stranded, 0);
        EXPECT_INT(return_count, 0);
        EXPECT_INT(pthread_mutex_trylock(&mutex), 0);
        pthread_mutex_unlock(&mutex);
    }
}

STORY_WITH(a_kill_terminates_real_and_emulated_waits_alike, 1, "", play_with_one_spare)
{
    waiters_prepare();
    wait_kind = WAIT_KINDS - 1;
    crowd_kill(waiters_start(2 * LIMIT, waits_in_vain));
    EXPECT_INT(node_info().stranded, 0);
}

static void starts_many_waiters(void)
{
    waiters_prepare();
    wait_kind = 0;
    waiters_start(300, waits_in_vain);
}

TEST(test_a_node_with_many_real_waits_stops_without_stranding_them)
{
    play_with_pthreads(starts_many_waiters);
    assert_int_equal(pthread_cond_destroy(&condition), 0); /* it would wait for a stranded waiter */
    assert_int_equal(pthread_cond_init(&condition, NULL), 0);
}
