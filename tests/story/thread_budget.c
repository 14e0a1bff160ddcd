/* thread_budget.c - threads that sleep in the kernel share one limit, and no route or ES_BLOCKING takes the last ones. */
#include <sys/param.h>
#include <sys/resource.h>
#include "../boundary/boundary.h"
#include "base/log.h"
#include "bounds.h"
#include "expect.h"
#include "outcome.h"
#include "platform/thread.h"
#include "proc/affinity/thread_gate.h"
#include "proc/affinity/thread_limit.h"
#include "proc/fault/report.h"
#include "proc/node/status.h"
#include "proc/process/handler.h"
#include "proc/schedule/no_thread.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/worker_slots.h"

enum { SPARES = 256, PROCESSES_MAX = 600 };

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
static void blocks_later(const char *)
{
    while (esi_worker_self()->holds)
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

/* ---- threads that sleep ---- */

NODE_STORY(more_processes_than_spares_block_without_a_stall, .schedulers = 1)
{
    for (int round = 0; round < 2; round++) {
        start_others(SPARES + 50);
        EXPECT_COMPARE(node_info().dedicated_threads, >=, 50);
        EXPECT_INT(esi_no_thread_now(), ESI_NO_THREAD_NONE);
        release_all();
    }
}

NODE_STORY(so_do_those_that_compute_first, .schedulers = 1, .spare_thread_limit = 4)
{
    start(blocks_later, &first_route, 12);
    EXPECT_COMPARE(node_info().dedicated_threads, >=, 12 - 4);
    release_all();
}

static pthread_spinlock_t spin_lock;

static void spins(const char *)
{
    begun_count++;
    pthread_spin_lock(&spin_lock);
    pthread_spin_unlock(&spin_lock);
}

NODE_STORY(waiters_for_a_spin_lock_leave_a_thread_for_its_holder, .schedulers = 1, .spare_thread_limit = 2)
{
    if (ESI_TSAN) /* it defines the functions of pthreads in the program */
        return;
    pthread_spin_init(&spin_lock, PTHREAD_PROCESS_PRIVATE);
    pthread_spin_lock(&spin_lock);
    start(spins, &first_route, 4);
    pthread_spin_unlock(&spin_lock);
    release_all();
}

static void waits_with_lock(const char *)
{
    pthread_mutex_t own = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&own);
    begun_count++;
    REPEAT_UNTIL(is_released, es_sleep(10));
    pthread_mutex_unlock(&own);
}

NODE_STORY(holders_of_locks_past_the_limit_take_no_spares, .schedulers = 1, .spare_thread_limit = 8,
           .dedicated_thread_limit = 8)
{
    if (ESI_TSAN) /* it defines the functions of pthreads in the program */
        return;
    start(waits_with_lock, &first_route, 20);
    start_others(2);
    release_all();
}

static pthread_mutex_t long_mutex = PTHREAD_MUTEX_INITIALIZER;

static void holds_for_a_minute(void)
{
    pthread_mutex_lock(&long_mutex);
    es_sleep(60000);
    pthread_mutex_unlock(&long_mutex);
}

LOGGED_STORY(a_timed_lock_counts_simulated_time_and_a_long_wait_for_a_neighbour_is_logged)
{
    if (ESI_TSAN) /* it defines the functions of pthreads in the program */
        return;
    es_spawn(holds_for_a_minute);
    es_sleep(1);
    EXPECT_INT(pthread_mutex_timedlock(&long_mutex, &(struct timespec){time(NULL) + 3, 0}), ETIMEDOUT);
    EXPECT(!is_logged("has held the lock"));
    pthread_mutex_lock(&long_mutex);
    pthread_mutex_unlock(&long_mutex);
    EXPECT_INT(times_logged("has held the lock"), 1);
}

/* The processes that the caller wakes stand in the run queue, and its timer expires while the first ones block. */
static void blocks_after_go(void)
{
    waits_for_go();
    blocks();
}

NODE_STORY(a_timer_does_not_wait_for_a_whole_queue_of_processes_that_block, .schedulers = 1)
{
    enum { QUEUED = 400, TICKS = 3 };
    while (pid_count < QUEUED)
        pids[pid_count++] = start_waiting(blocks_after_go);
    for (int i = 0; i < QUEUED; i++)
        es_send(pids[i], go);
    for (int i = 0; i < TICKS; i++)
        es_sleep(1);
    EXPECT_COMPARE(begun_count, <, QUEUED);
    release_all();
}

static _Atomic(int) pinned_count;

/* A compiler would keep the address across the wait. */
static __attribute__((noinline)) volatile uint64_t *thread_cell(void)
{
    static __thread volatile uint64_t cell;
    __asm__ volatile("" ::: "memory");
    return &cell;
}

static void pins(void)
{
    es_pin();
    *thread_cell() = es_self().id;
    pinned_count++;
    waits_for_go();
    EXPECT_INT(*thread_cell(), es_self().id);
}

NODE_STORY(the_last_quarter_stays_for_pins_while_there_are_spares, .schedulers = 1,
           .dedicated_thread_limit = 40)
{
    start_others(SPARES / 2 + 40);
    REPEAT_UNTIL(node_info().dedicated_threads == 30, es_sleep(1));
    es_pid pinned[10];
    pinned_count = 0;
    for (size_t i = 0; i < COUNT_OF(pinned); i++)
        pinned[i] = es_spawn(pins);
    REPEAT_UNTIL(pinned_count == COUNT_OF(pinned), es_sleep(1));
    for (size_t i = 0; i < COUNT_OF(pinned); i++)
        expect_killed(pinned[i]);
    release_all();
}

/* ---- the OS has no thread ---- */

static _Atomic(bool) is_refusing;

__typeof__(esi_thread_open_distinct) real_open __asm__("__real_esi_thread_open_distinct");
__typeof__(esi_thread_open_distinct) thread_open __asm__("__wrap_esi_thread_open_distinct");

es_err thread_open(void (*function)(void *), void *argument, const char *name, const sigset_t *unblocked,
                   struct esi_thread *out)
{
    return is_refusing ? ES_EOS : real_open(function, argument, name, unblocked, out);
}

static _Atomic(bool) has_named_cause;

static void report_read(const char *text, size_t length)
{
    static const char cause[] = "it was pinned, but the OS had no other thread";
    if (memmem(text, length, cause, strlen(cause)))
        has_named_cause = true;
}

NODE_STORY(a_pinned_process_exits_with_system_limit_once_others_had_to_use_its_thread, .schedulers = 1)
{
    es_ref monitors[SPARES];
    es_pid pinned[SPARES];
    int count = 0;
    pinned_count = 0;
    esi_report_set_sink(report_read);
    is_refusing = true;
    do {
        pinned[count] = es_spawn_monitor(&monitors[count], pins);
        count++;
        REPEAT_UNTIL(pinned_count == count, es_sleep(1));
    } while (*thread_cell() != pinned[count - 1].id);
    is_refusing = false;
    for (int i = 0; i < count; i++) {
        es_send(pinned[i], go);
        EXPECT(got_down(monitors[i], pinned[i], i < count - 1 ? es_am_normal : es_am_system_limit));
    }
    EXPECT_SOON(has_named_cause);
    esi_report_set_sink(NULL);
}

/* ---- the sites of ES_BLOCKING ---- */

enum { LIMIT = 80, SITE_MAX = LIMIT * 3 / 4, CALLERS = 100 };

static __attribute__((noinline)) void call_in_section(void (*function)(void))
{
    ES_BLOCKING {
        function();
    }
}

static void reads_in_section(void)
{
    call_in_section(blocks);
}

static void releases(void)
{
    event_post(&is_released);
}

static void writes(void)
{
    call_in_section(releases);
}

/* Returns how many of them have got a thread. */
static int start_callers(es_pid (*spawn)(void))
{
    const int before = begun_count, first = pid_count;
    while (pid_count < first + CALLERS)
        pids[pid_count++] = spawn();
    for (int waiting_count = 0; begun_count - before + waiting_count < CALLERS; es_sleep(1)) {
        waiting_count = 0;
        for (int i = first; i < pid_count; i++)
            waiting_count += is_waiting(pids[i]);
    }
    return begun_count - before;
}

static es_pid spawn_reader(void)
{
    return es_spawn(reads_in_section);
}

#define SITE_STORY(name) \
    NODE_STORY(name, .schedulers = 1, .spare_thread_limit = 16, .dedicated_thread_limit = LIMIT)

static _Atomic(bool) has_named_limit;

static void note_limit(int, const char *line, size_t length)
{
    if (memmem(line, length, "ES_BLOCKING waits", strlen("ES_BLOCKING waits")))
        has_named_limit = true;
}

SITE_STORY(the_log_names_a_wait_for_a_site)
{
    const enum esi_log_level before = esi_log_set_level(ESI_LOG_WARNING);
    esi_log_set_sink(note_limit);
    start_callers(spawn_reader);
    EXPECT_SOON(has_named_limit);
    release_all();
    esi_log_set_sink(NULL);
    esi_log_set_level(before);
}

SITE_STORY(calls_of_a_full_site_wait_without_a_thread_and_their_writer_passes_them)
{
    for (int round = 0; round < 2; round++) {
        EXPECT_INT(start_callers(spawn_reader), SITE_MAX);
        int waiter = 0;
        while (!is_waiting(pids[waiter]))
            waiter = (waiter + 1) % pid_count;
        expect_killed(pids[waiter]);
        EXPECT(ends_with(writes, es_am_normal));
        REPEAT_UNTIL(begun_count == CALLERS - 1, es_sleep(1));
        release_all();
    }
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static _Atomic(bool) is_writer;

static void reads_or_writes_with_lock(void)
{
    if (!is_writer) {
        call_in_section(blocks);
        return;
    }
    pthread_mutex_lock(&mutex);
    call_in_section(releases);
    pthread_mutex_unlock(&mutex);
}

static es_pid spawn_either(void)
{
    return es_spawn(reads_or_writes_with_lock);
}

SITE_STORY(the_holder_of_a_lock_does_not_wait_for_its_site)
{
    if (ESI_TSAN) /* it defines the functions of pthreads in the program */
        return;
    EXPECT_INT(start_callers(spawn_either), SITE_MAX);
    is_writer = true;
    wait_for_end(spawn_either());
    release_all();
}

typedef struct {
    int unused;
} backend_state;

static es_answer hung_cast(backend_state *, es_term)
{
    blocks();
    return es_stop(es_am_normal);
}

static es_answer healthy_cast(backend_state *, es_term)
{
    releases();
    return es_stop(es_am_normal);
}

ES_SERVER(hung_server, backend_state, .cast = hung_cast, .blocks = true);
ES_SERVER(healthy_server, backend_state, .cast = healthy_cast, .blocks = true);

static es_pid cast_to_new(const es_behaviour *server)
{
    const es_pid pid = es_start(server, 0);
    es_cast(pid, go);
    return pid;
}

SITE_STORY(each_kind_of_server_that_blocks_has_its_own_site)
{
    while (pid_count < SITE_MAX)
        pids[pid_count++] = cast_to_new(&hung_server);
    REPEAT_UNTIL(begun_count == SITE_MAX, es_sleep(1));
    EXPECT_GONE(cast_to_new(&healthy_server));
    release_all();
}

/* ---- the gate ---- */

static uint64_t holder;

static enum esi_gate gate_of(const char *route)
{
    return esi_thread_gate_check(route, &holder);
}

/* The gate renews its sample when its clock has advanced. */
#define AWAIT_GATE(route, expected) REPEAT_UNTIL(gate_of(route) == (expected), es_sleep(1))

NODE_STORY(a_route_waits_for_the_last_threads_and_is_rejected_when_its_handlers_are_late, .schedulers = 1,
           .spare_thread_limit = 160, .dedicated_thread_limit = 1)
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
            esi_handler_mark_late(pids[i].id);
        AWAIT_GATE(&first_route, ESI_GATE_REJECT);
        EXPECT_INT(gate_of(&second_route), ESI_GATE_WAIT);
        release_all();
        AWAIT_GATE(&first_route, ESI_GATE_OPEN);
    }
}

NODE_STORY(dedicated_threads_that_sleep_count_for_the_gate, .schedulers = 1, .dedicated_thread_limit = 64)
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

NODE_STORY(handlers_in_es_blocking_leave_it_open, .schedulers = 1, .spare_thread_limit = 4,
           .dedicated_thread_limit = 72)
{
    start(handler_blocks_in_section, &first_route, 54);
    EXPECT_INT(gate_of(&first_route), ESI_GATE_OPEN);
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
