/* overflow_threads.c - threads that sleep in the kernel exceed the spares, and one route does not take the last ones. */
#include <sys/param.h>
#include <sys/resource.h>
#include "../boundary/boundary.h"
#include "bounds.h"
#include "expect.h"
#include "proc/affinity/thread_gate.h"
#include "proc/affinity/thread_limit.h"
#include "proc/node/status.h"
#include "proc/process/handler.h"
#include "proc/schedule/no_thread.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/worker_slots.h"

enum { SPARES = 256, HANGS_AFTER_MS = 4000, PROCESSES_MAX = 600 };

static const char first_route, second_route;
static _Atomic(int) begun_count, is_released;
static es_pid pids[PROCESSES_MAX];
static int pid_count;

static void blocks(void)
{
    begun_count++;
    event_await(&is_released, 1);
}

static void handler_blocks(const char *route)
{
    esi_handler_begin(es_self().id, route, NULL);
    blocks();
}

/* It loses its scheduler as one that computes. */
static void handler_blocks_later(const char *route)
{
    const int64_t handovers = node_info().handovers;
    esi_handler_begin(es_self().id, route, NULL);
    while (node_info().handovers == handovers)
        continue;
    blocks();
}

static void start(void (*function)(const char *), const char *route, int count)
{
    for (int i = 0; i < count; i++) {
        const int before = begun_count;
        pids[pid_count++] = route ? es_spawn(function, route) : es_spawn(blocks);
        REPEAT_UNTIL(begun_count > before, es_yield());
    }
}

/* One scheduler runs the caller, so each earlier process has lost it. */
static void start_handlers(const char *route, int count)
{
    start(handler_blocks, route, count);
}

static void start_others(int count)
{
    start(NULL, NULL, count);
}

static void release_all(void)
{
    event_post(&is_released);
    for (int i = 0; i < pid_count; i++)
        EXPECT_GONE(pids[i]);
    REPEAT_UNTIL(node_info().dedicated_threads == 0, es_sleep(1));
    begun_count = is_released = pid_count = 0;
}

/* ---- overflow ---- */

NODE_STORY(handlers_overflow_from_half_of_the_spares, .schedulers = 1)
{
    for (int round = 0; round < 2; round++) {
        start_handlers(&first_route, SPARES / 2 - 1);
        EXPECT_INT(node_info().dedicated_threads, 0);
        start_handlers(&first_route, SPARES);
        REPEAT_UNTIL(node_info().dedicated_threads >= SPARES - 1, es_sleep(1));
        EXPECT_INT(esi_no_thread_now(), ESI_NO_THREAD_NONE);
        release_all();
    }
}

NODE_STORY(so_does_one_that_computes_first_but_no_other_process, .schedulers = 1)
{
    start_others(SPARES / 2 + 10);
    start(handler_blocks_later, &first_route, 1);
    REPEAT_UNTIL(node_info().dedicated_threads > 0, es_sleep(10));
    EXPECT_INT(node_info().dedicated_threads, 1);
    release_all();
}

static void pins(void)
{
    es_pin();
    waits();
}

NODE_STORY(a_quarter_of_the_dedicated_threads_stays, .schedulers = 1, .dedicated_thread_limit = 40)
{
    start_handlers(&first_route, SPARES / 2 + 40);
    REPEAT_UNTIL(node_info().dedicated_threads == 30, es_sleep(1));
    es_pid pinned[10];
    for (size_t i = 0; i < COUNT_OF(pinned); i++)
        pinned[i] = start_waiting(pins);
    REPEAT_UNTIL(node_info().dedicated_threads == 40, es_sleep(1));
    for (size_t i = 0; i < COUNT_OF(pinned); i++)
        expect_killed(pinned[i]);
    release_all();
}

NODE_STORY(other_processes_overflow_when_all_spares_have_hung_for_seconds, .schedulers = 1)
{
    start_others(SPARES - 1);
    const int64_t earliest_ns = es_deadline_in_ms(HANGS_AFTER_MS - 100);
    start_others(1 + 50);
    EXPECT_COMPARE(es_now_ns(), >=, earliest_ns);
    EXPECT_COMPARE(node_info().dedicated_threads, >=, 49);
    release_all();
}

/* The node is stalled meanwhile, so a thread of the program watches it. */
static void *watches_stall(void *out_begun_count)
{
    while (esi_no_thread_now() == ESI_NO_THREAD_NONE)
        usleep(1000);
    usleep((HANGS_AFTER_MS + 500) * 1000);
    *(int *)out_begun_count = begun_count;
    event_post(&is_released);
    return NULL;
}

static pthread_t watcher;
static int stalled_count;

/* With ASan, pthread_create() leaves the address of errno on the stack. While such a process waits, a thread that sleeps
 * in futex(2) may be waiting for it, and exceeds any limit. */
static void starts_watcher(void)
{
    EXPECT_INT(pthread_create(&watcher, NULL, watches_stall, &stalled_count), 0);
}

NODE_STORY(nothing_exceeds_an_explicit_limit, .schedulers = 1, .spare_thread_limit = 8)
{
    wait_for_end(es_spawn(starts_watcher));
    start_handlers(&first_route, 20);
    EXPECT_INT(pthread_join(watcher, NULL), 0);
    EXPECT_INT(stalled_count, 8 + 1);
    release_all();
}

/* ---- the gate ---- */

static uint64_t holder;

static enum esi_gate gate_of(const char *route)
{
    esi_enter();
    const enum esi_gate gate = esi_thread_gate_check(route, &holder);
    esi_leave();
    return gate;
}

/* The gate renews its sample when its clock has advanced. */
#define AWAIT_GATE(route, expected) REPEAT_UNTIL(gate_of(route) == (expected), es_sleep(1))

NODE_STORY(a_route_waits_for_the_last_threads_and_is_rejected_when_its_handlers_are_late, .schedulers = 1,
           .spare_thread_limit = 160)
{
    for (int round = 0; round < 2; round++) {
        start_handlers(&first_route, 139);
        EXPECT_INT(gate_of(&first_route), ESI_GATE_OPEN);
        start_handlers(&first_route, 1);
        AWAIT_GATE(&first_route, ESI_GATE_WAIT);
        EXPECT(esi_handler_route(holder) == &first_route);
        EXPECT_INT(gate_of(&second_route), ESI_GATE_OPEN);
        start_handlers(&second_route, 1);
        EXPECT_INT(gate_of(&second_route), ESI_GATE_OPEN);
        start_handlers(&second_route, 1);
        AWAIT_GATE(&second_route, ESI_GATE_WAIT);
        for (int i = 0; i < 2; i++)
            esi_handler_mark_late(pids[i].id, false);
        AWAIT_GATE(&first_route, ESI_GATE_REJECT);
        EXPECT_INT(gate_of(&second_route), ESI_GATE_WAIT);
        release_all();
        AWAIT_GATE(&first_route, ESI_GATE_OPEN);
    }
}

NODE_STORY(threads_that_have_overflowed_count_for_the_gate, .schedulers = 1, .dedicated_thread_limit = 64)
{
    enum { ALL = SPARES + 48 };
    start_handlers(&first_route, ALL * 7 / 8 - 1);
    EXPECT_INT(gate_of(&first_route), ESI_GATE_OPEN);
    start_handlers(&first_route, 1);
    AWAIT_GATE(&first_route, ESI_GATE_WAIT);
    release_all();
}

static _Atomic(int) os_thread_limit; /* 0: the real one */

int real_tasks_left(void) __asm__("__real_esi_thread_tasks_left");
int tasks_left(void) __asm__("__wrap_esi_thread_tasks_left");

int tasks_left(void)
{
    return os_thread_limit ? os_thread_limit - esi_node.worker_count : real_tasks_left();
}

NODE_STORY(the_limit_of_the_os_closes_it_too_and_is_read_again, .schedulers = 1)
{
    os_thread_limit = 41;
    start_handlers(&first_route, 35);
    AWAIT_GATE(&first_route, ESI_GATE_WAIT);
    start_others(2);
    os_thread_limit = 44; /* the handlers now hold less than seven eighths of what they can get */
    AWAIT_GATE(&first_route, ESI_GATE_OPEN);
    os_thread_limit = 0;
    release_all();
}

static void handler_blocks_in_section(const char *route)
{
    esi_handler_begin(es_self().id, route, NULL);
    ES_BLOCKING {
        blocks();
    }
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void handler_waits_for_lock(const char *route)
{
    esi_handler_begin(es_self().id, route, NULL);
    begun_count++;
    pthread_mutex_lock(&mutex);
    pthread_mutex_unlock(&mutex);
}

static void holds_and_blocks(const char *unused)
{
    (void)unused;
    pthread_mutex_lock(&mutex);
    blocks();
    pthread_mutex_unlock(&mutex);
}

NODE_STORY(threads_that_the_limit_of_spares_does_not_bound_leave_it_open, .schedulers = 1,
           .spare_thread_limit = 4)
{
    start(handler_blocks_in_section, &first_route, 50);
    EXPECT_INT(gate_of(&first_route), ESI_GATE_OPEN);
    if (!ESI_TSAN) { /* it defines the functions of pthreads in the program */
        start(holds_and_blocks, &first_route, 1);
        start(handler_waits_for_lock, &first_route, 20);
        EXPECT_INT(gate_of(&first_route), ESI_GATE_OPEN);
    }
    release_all();
}

/* ---- stranded handlers ---- */

static pthread_barrier_t backend; /* no signal ends a wait at a barrier */

static void handler_hangs(const char *route)
{
    esi_handler_begin(es_self().id, route, NULL);
    begun_count++;
    pthread_barrier_wait(&backend);
}

/* Strands handlers until there are `total`, `batch` at a time. */
static void strand_handlers(int total, int batch)
{
    while (pid_count < total) {
        const int before = pid_count;
        start(handler_hangs, &first_route, MIN(batch, total - before));
        for (int i = before; i < pid_count; i++)
            es_send_exit(pids[i], es_am_kill);
        REPEAT_UNTIL(esi_node_stranded_count() == pid_count, es_sleep(1));
    }
}

static void release_stranded(void)
{
    pthread_barrier_wait(&backend);
    REPEAT_UNTIL(esi_node_stranded_count() == 0, es_sleep(1));
    release_all();
}

static void age_stranded(int64_t time_s)
{
    pthread_rwlock_rdlock(&esi_workers_lock);
    for (struct esi_worker *w = esi_worker_next_active(0); w; w = esi_worker_next_active(w->index + 1)) {
        if (w->stranded_ns)
            w->stranded_ns -= (uint64_t)time_s * 1000000000;
    }
    pthread_rwlock_unlock(&esi_workers_lock);
}

NODE_STORY(stranded_handlers_take_no_spares, .schedulers = 1, .spare_thread_limit = 4)
{
    if (ESI_TSAN) /* it defines the functions of pthreads in the program */
        return;
    pthread_barrier_init(&backend, NULL, 7 * 2 + 1);
    strand_handlers(7 * 2, 4);
    start_others(2);
    EXPECT_INT(gate_of(&first_route), ESI_GATE_OPEN);
    release_stranded();
}

NODE_STORY(their_route_tries_again_until_no_thread_is_left_and_then_needs_a_restart, .schedulers = 1,
           .dedicated_thread_limit = 4)
{
    const int all = esi_worker_slots_allowed() - 1, most = all * 7 / 8 + 1;
    if (ESI_TSAN)
        return;
    pthread_barrier_init(&backend, NULL, (unsigned)all - 3 + 1);
    strand_handlers(most, SPARES - 1);
    AWAIT_GATE(&first_route, ESI_GATE_REJECT);
    EXPECT_INT(gate_of(&second_route), ESI_GATE_OPEN);
    age_stranded(300);
    AWAIT_GATE(&first_route, ESI_GATE_OPEN);
    strand_handlers(all - 4, SPARES - 1);
    AWAIT_GATE(&first_route, ESI_GATE_REJECT);
    EXPECT(!esi_thread_gate_is_exhausted());
    EXPECT_INT(node_info().stranded, 0);
    strand_handlers(all - 3, 1);
    age_stranded(300);
    REPEAT_UNTIL(node_info().stranded == all - 3, es_sleep(10));
    EXPECT_INT(gate_of(&first_route), ESI_GATE_REJECT);
    release_stranded();
}

TEST(ulimit_u_does_not_bind_root)
{
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_NPROC, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NPROC, &(struct rlimit){1, before.rlim_max}), 0);
    esi_thread_limit_start();
    const int left = esi_thread_tasks_left();
    assert_int_equal(setrlimit(RLIMIT_NPROC, &before), 0);
    if (getuid() == 0)
        assert_true(left > 1);
}
