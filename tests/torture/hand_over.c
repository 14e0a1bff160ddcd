/* hand_over.c - processes that have no scheduler, or lose it: pinned processes, blocked threads, processes
 * that do not return to the runtime, and a scheduler that sleeps while others look at the poller.
 *
 * Each case is a wake-up that must not be lost. If it is lost, no thread posts a semaphore in time. */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include <engset/port.h>
#include "story.h"
#include "real_node.h"
#include "needs.h"
#include "platform/sanitize.h"
#include "proc/affinity/affinity.h"
#include "proc/fault/report.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

ES_ATOMS(poke, stop);

enum { PATIENCE_S = 15, PINNED_MAX = 4 };

static _Atomic(uint64_t) ids[PINNED_MAX];
static sem_t ready, answers;
static _Atomic bool is_over;
static _Atomic long missing;

static void no_report(const char *text, size_t length)
{
    (void)text, (void)length;
}

/* This is user code: the process stays on its thread, and another thread takes its scheduler. */
static void block_thread_ms(long ms)
{
    struct timespec pause = {ms / 1000, ms % 1000 * 1000000};
    while (nanosleep(&pause, &pause) && errno == EINTR)
        ;
}

static bool comes_in_time(sem_t *semaphore)
{
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += PATIENCE_S;
    while (sem_timedwait(semaphore, &until))
        if (errno != EINTR)
            return false;
    return true;
}

static es_pid pid_of(int i)
{
    return (es_pid){.id = atomic_load(&ids[i])};
}

/* Posts `answers` for each poke. */
static void answer_pokes(void)
{
    for (;;)
        es_receive {
            es_case(poke)
                sem_post(&answers);
            es_case(stop)
                return;
        }
}

/* A thread that is no process. It runs `play_outside` while the node runs. */
static void (*play_outside)(void);

static void *outside(void *unused)
{
    (void)unused;
    play_outside();
    atomic_store(&is_over, true);
    return NULL;
}

static void play_with_thread(void (*first)(void *), int schedulers, void (*thread_body)(void))
{
    pthread_t thread;
    sem_init(&ready, 0, 0);
    sem_init(&answers, 0, 0);
    atomic_store(&is_over, false);
    atomic_store(&missing, 0);
    play_outside = thread_body;
    assert_int_equal(pthread_create(&thread, NULL, outside, NULL), 0);
    int status = es_run(first, NULL, &(es_options){.schedulers = schedulers});
    pthread_join(thread, NULL);
    assert_int_equal(atomic_load(&missing), 0);
    assert_int_equal(status, 0);
}

static void wait_until_over(void)
{
    while (!atomic_load(&is_over))
        es_receive {
            es_case(never_sent) {
            }
            es_after(5) {
            }
        }
}

/* ---------------------------------------------------------------- pinned processes */

/* Each process is pinned to a thread of its own: while it blocks, another thread takes its scheduler. */
static void pinned(int64_t *number)
{
    es_pin();
    block_thread_ms(40);
    atomic_store(&ids[*number], es_self().id);
    sem_post(&ready);
    answer_pokes();
}

static void several_pinned(void *unused)
{
    static int64_t numbers[PINNED_MAX] = {0, 1, 2, 3};
    (void)unused;
    for (int i = 0; i < PINNED_MAX; i++)
        es_spawn(pinned, &numbers[i]);
    wait_until_over();
    for (int i = 0; i < PINNED_MAX; i++)
        es_send(pid_of(i), stop);
}

/* Sends to one process, or to several at once. The moments vary around the one when a scheduler goes to
 * sleep. */
static void poke_pinned(void)
{
    for (int i = 0; i < PINNED_MAX; i++)
        if (!comes_in_time(&ready)) {
            atomic_store(&missing, 1);
            return;
        }
    for (long round = 0; round < rounds(400000) && !missing; round++) {
        int count = round % 3 == 0 ? PINNED_MAX : 1;
        for (volatile long spin = round * 7 % 3000; spin > 0; spin--)
            ;
        for (int i = 0; i < count; i++)
            es_send(pid_of((int)(round + i) % PINNED_MAX), poke);
        for (int i = 0; i < count; i++)
            if (!comes_in_time(&answers))
                atomic_store(&missing, round + 1);
    }
}

static void a_pinned_process_that_is_woken_gets_a_scheduler(__attribute__((unused)) void **state)
{
    for (int schedulers = 1; schedulers <= 2; schedulers++)
        play_with_thread(several_pinned, schedulers, poke_pinned);
}

/* ---------------------------------------------------------------- a scheduler that sleeps in the poller */

static int pipe_ends[2];

/* Gives the poller a descriptor to watch. */
static void wait_for_pipe(void)
{
    (void)es_wait_fd(pipe_ends[0], POLLIN, ES_INFINITY); /* the process is killed during this call */
}

static void yield_all_the_time(void)
{
    while (!atomic_load(&is_over))
        es_yield();
}

static void sleeper_and_looker(void *unused)
{
    (void)unused;
    es_spawn(wait_for_pipe);
    atomic_store(&ids[0], es_spawn(answer_pokes).id);
    es_spawn(returns);
    es_spawn(yield_all_the_time);
    sem_post(&ready);
    wait_until_over();
}

/* The other scheduler sleeps, and this thread wakes it while the first one looks at the poller. */
static void poke_sleeper(void)
{
    comes_in_time(&ready);
    for (long round = 0; round < rounds(2000000) && !missing; round++) {
        for (volatile long spin = round % 500; spin > 0; spin--)
            ;
        es_send(pid_of(0), poke);
        if (!comes_in_time(&answers))
            atomic_store(&missing, round + 1);
    }
}

static void a_look_at_the_poller_takes_no_wake_up_of_another(__attribute__((unused)) void **state)
{
    assert_int_equal(pipe(pipe_ends), 0);
    play_with_thread(sleeper_and_looker, 2, poke_sleeper);
    close(pipe_ends[0]);
    close(pipe_ends[1]);
}

/* ---------------------------------------------------------------- a poller that its scheduler has left */

enum { SCHEDULERS = 2, IN = 0, OUT = 1 };

static int bells[2][2]; /* two pipes */
static _Atomic bool is_served, is_last;
static _Atomic long unattended_rounds;

static bool waits_for_bell(int i)
{
    char byte;
    return es_wait_fd(bells[i][IN], POLLIN, ES_INFINITY) > 0 && read(bells[i][IN], &byte, 1) == 1;
}

static bool ring(int i)
{
    return write(bells[i][OUT], "", 1) == 1;
}

static void serves_the_other_bell(void)
{
    while (waits_for_bell(1))
        atomic_store(&is_served, true);
}

static bool comes_true(bool (*is_so)(void))
{
    time_t start = time(NULL);
    while (!is_so() && time(NULL) - start < PATIENCE_S)
        sched_yield();
    return is_so();
}

static bool other_sleeps(void)
{
    return atomic_load(&esi_node.idle_count) == SCHEDULERS - 1;
}

static bool all_sleep(void)
{
    return atomic_load(&esi_node.idle_count) == SCHEDULERS && atomic_load(&esi_node.polling);
}

static bool other_is_served(void)
{
    return atomic_load(&is_served);
}

/* A process inside the runtime keeps its scheduler. So only the other scheduler can look at the poller. */
static void computes_until_the_other_is_served(void)
{
    while (waits_for_bell(0)) {
        esi_enter();
        bool is_right = comes_true(other_sleeps);
        atomic_fetch_add(&unattended_rounds, is_right && !atomic_load(&esi_node.polling));
        atomic_store(&is_served, false);
        if (!ring(1) || !comes_true(other_is_served))
            atomic_store(&missing, 1);
        esi_leave();
        const bool was_last = atomic_load(&is_last);
        sem_post(&answers); /* first: the turn may end in the send, and the node before the next one */
        if (was_last)
            es_send(pid_of(0), stop);
    }
}

/* There are no timers here: they would wake a scheduler after a time. */
static void two_processes_wait_for_bells(void *unused)
{
    (void)unused;
    atomic_store(&ids[0], es_self().id);
    es_spawn(serves_the_other_bell);
    es_spawn(computes_until_the_other_is_served);
    sem_post(&ready);
    answer_pokes();
}

static void ring_when_all_sleep(void)
{
    comes_in_time(&ready);
    for (long round = 0; !atomic_load(&is_last); round++) {
        atomic_store(&is_last, round + 1 >= rounds(2000) || missing);
        if (!comes_true(all_sleep) || !ring(0) || !comes_in_time(&answers))
            atomic_store(&missing, round + 1);
    }
}

static void a_sleeping_scheduler_takes_over_a_poller_that_another_left(__attribute__((unused)) void **state)
{
    atomic_store(&unattended_rounds, 0);
    atomic_store(&is_last, false);
    assert_int_equal(pipe(bells[0]) | pipe(bells[1]), 0);
    play_with_thread(two_processes_wait_for_bells, SCHEDULERS, ring_when_all_sleep);
    assert_true(unattended_rounds > 0);
    for (int i = 0; i < 4; i++)
        close(bells[i / 2][i % 2]);
}

/* ---------------------------------------------------------------- processes that never return */

/* pthread_sigmask() in a process never blocks the kill signal. */
static void kernel_mask_set(uint64_t mask)
{
    syscall(SYS_rt_sigprocmask, SIG_SETMASK, &mask, NULL, sizeof mask);
}

/* A signal ends this process only if it arrives between two calls of libc. */
static void never_comes_back(void)
{
    sem_post(&ready);
    for (;;)
        pause();
}

static _Atomic(pid_t) orphans_thread, enders_thread;
static _Atomic(bool) is_one_thread;

static void hangs_in_their_thread(void)
{
    is_one_thread = esi_thread_id() == orphans_thread && orphans_thread == enders_thread;
    if (is_one_thread) {
        kernel_mask_set(UINT64_MAX); /* the thread must be lost */
        never_comes_back();
    }
    sem_post(&ready);
}

/* A pinned process would share no thread, so these take another reason that lasts. */
static void thread_keep(void)
{
    esi_affinity_acquire(esi_enter(), ESI_AFFINITY_EXITING);
    esi_leave();
}

static void pins_and_waits(void)
{
    thread_keep();
    orphans_thread = esi_thread_id();
    sem_post(&ready);
    waits();
}

static _Atomic(bool) may_unpin;

static void unpins(void *unused)
{
    (void)unused;
    sem_post(&ready);
    while (!atomic_load(&may_unpin))
        es_sleep(1);
}

static void pins_and_ends(void)
{
    thread_keep();
    enders_thread = esi_thread_id();
    EXPECT(es_own(NULL, unpins) == ES_OK);
}

/* Past the limit all processes run on one thread, until it hangs. On a busy machine the thread may lose its
 * scheduler before that; the story is then played again. */
static void hung_one(void)
{
    es_ref enders_end;
    es_pid ender = es_spawn_monitor(&enders_end, pins_and_ends);
    while (sem_trywait(&ready))
        es_yield();
    es_ref down[3], orphans_end;
    es_pid orphan = es_spawn_monitor(&orphans_end, pins_and_waits);
    es_yield();
    while (sem_trywait(&ready))
        es_yield();
    es_pid hung = es_spawn(hangs_in_their_thread);
    while (sem_trywait(&ready))
        es_yield();
    if (!is_one_thread) {
        atomic_store(&may_unpin, true);
        return;
    }
    for (int i = 0; i < 3; i++)
        down[i] = es_monitor(hung);
    es_link(hung);
    es_unlink(hung);
    es_send_exit(hung, es_am_kill);
    for (int i = 0; i < 3; i++)
        EXPECT(got_down(down[i], hung, ES_ANY));
    /* The orphan was pinned to the same thread. */
    es_send(orphan, poke);
    EXPECT(got_down(orphans_end, orphan, es_am_killed));
    /* So was a process that was ending already: it ends as it would have, in another thread. */
    atomic_store(&may_unpin, true);
    EXPECT(got_down(enders_end, ender, es_am_normal));
}

static void a_process_that_hangs_answers_signals_and_takes_along_processes_pinned_to_its_thread(
    __attribute__((unused)) void **state)
{
    sem_init(&ready, 0, 0);
    esi_report_configure();
    esi_report_set_sink(no_report);
    for (int tries = 0; !is_one_thread; tries++) {
        assert_true(tries < 100);
        atomic_store(&may_unpin, false);
        play_past_limit(hung_one);
    }
    esi_report_set_sink(NULL);
}

/* This process has also blocked all signals. So the signals that should end it arrive when the node has
 * stopped. */

static sem_t may_take_signals, has_taken_signals;

static void blocks_signals(void)
{
    kernel_mask_set(UINT64_MAX);
    sem_post(&ready);
    while (sem_trywait(&may_take_signals) != 0) /* a pending kill takes effect at the start of sem_wait() */
        block_thread_ms(1);
    kernel_mask_set(0);
    sem_post(&has_taken_signals);
    for (;;)
        pause();
}

static void kills_a_process_that_blocks_signals(void)
{
    es_pid hung = es_spawn(blocks_signals);
    while (sem_trywait(&ready))
        es_yield();
    es_ref down = es_monitor(hung);
    es_send_exit(hung, es_am_kill);
    EXPECT(got_down(down, hung, es_am_killed));
}

static void a_kill_signal_that_comes_after_the_node_ends_nothing(__attribute__((unused)) void **state)
{
    sem_init(&ready, 0, 0);
    sem_init(&may_take_signals, 0, 0);
    sem_init(&has_taken_signals, 0, 0);
    esi_report_configure();
    esi_report_set_sink(no_report);
    story_begin(kills_a_process_that_blocks_signals);
    story_check(es_run(story_first, NULL, &(es_options){.schedulers = 1}), "real node", 0);
    esi_report_set_sink(NULL);
    sem_post(&may_take_signals);
    assert_true(comes_in_time(&has_taken_signals));
}

static es_pid first_pid;

static void kills_first(void)
{
    sem_wait(&ready);
    es_send_exit(first_pid, es_am_kill);
}

static void first_never_comes_back(void *unused)
{
    (void)unused;
    first_pid = es_self();
    es_spawn(returns);
    es_spawn(kills_first);
    never_comes_back();
}

static void
the_node_ends_when_its_first_process_hangs_for_ever_and_is_killed(__attribute__((unused)) void **state)
{
    sem_init(&ready, 0, 0);
    esi_report_configure();
    esi_report_set_sink(no_report);
    assert_int_equal(es_run(first_never_comes_back, NULL, &(es_options){.schedulers = 1}), 1);
    esi_report_set_sink(NULL);
}

/* ---------------------------------------------------------------- an end on another stack */

static void ends_here(void *unused)
{
    (void)unused;
    es_exit(es_am_normal);
}

static void ends_on_a_small_stack(void)
{
    (void)!es_on_big_stack(1, ends_here, NULL);
}

static __attribute__((noinline)) void use_40_kib(void)
{
    volatile char frame[40 << 10];
    for (size_t i = 0; i < sizeof frame; i += 1024)
        frame[i] = 1;
}

static void end_on_small_then_use_40_kib(void)
{
    for (int i = 0; i < 100; i++) {
        es_ref down;
        es_pid pid = es_spawn_monitor(&down, ends_on_a_small_stack);
        EXPECT(got_down(down, pid, es_am_normal));
        pid = es_spawn_monitor(&down, use_40_kib);
        EXPECT(got_down(down, pid, es_am_normal));
    }
}

static void
a_process_that_ends_on_another_stack_leaves_the_next_one_a_whole_stack(__attribute__((unused)) void **state)
{
    play_real(end_on_small_then_use_40_kib);
}

/* ---------------------------------------------------------------- no spare thread is left */

/* Two schedulers and 256 spare threads are 258 threads: the blocked ones, one for the process that wakes
 * another, and one for the rest. */
enum { BLOCKED = 256 };

static void block_until_over(void)
{
    sem_post(&ready);
    while (!atomic_load(&is_over))
        block_thread_ms(20);
}

/* Gets the last thread but one, wakes another process, and blocks. That process must not wait for this
 * one. */
static void wake_and_block(void)
{
    es_send(pid_of(0), poke);
    block_until_over();
}

static void more_blocked_than_spares(void *unused)
{
    (void)unused;
    atomic_store(&ids[0], es_spawn(answer_pokes).id);
    for (int i = 0; i < BLOCKED; i++)
        es_spawn(block_until_over);
    for (int i = 0; i < BLOCKED;)
        if (sem_trywait(&ready) == 0)
            i++;
        else
            es_yield();
    es_spawn(wake_and_block);
    wait_until_over();
}

static void wait_for_poke(void)
{
    atomic_store(&missing, !comes_in_time(&answers));
}

static void a_process_that_the_last_thread_woke_does_not_wait_for_it(__attribute__((unused)) void **state)
{
    if (ESI_TSAN || ESI_ASAN)
        skip_since("hundreds of threads");
    need_address_space();
    esi_report_configure();
    esi_report_set_sink(no_report);
    play_with_thread(more_blocked_than_spares, 2, wait_for_poke);
    esi_report_set_sink(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pinned_process_that_is_woken_gets_a_scheduler),
        cmocka_unit_test(a_look_at_the_poller_takes_no_wake_up_of_another),
        cmocka_unit_test(a_sleeping_scheduler_takes_over_a_poller_that_another_left),
        cmocka_unit_test(a_process_that_ends_on_another_stack_leaves_the_next_one_a_whole_stack),
        cmocka_unit_test(a_process_that_hangs_answers_signals_and_takes_along_processes_pinned_to_its_thread),
        cmocka_unit_test(a_kill_signal_that_comes_after_the_node_ends_nothing),
        cmocka_unit_test(the_node_ends_when_its_first_process_hangs_for_ever_and_is_killed),
        cmocka_unit_test(a_process_that_the_last_thread_woke_does_not_wait_for_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
