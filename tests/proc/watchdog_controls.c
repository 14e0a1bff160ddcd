/* watchdog_controls.c - a test can force or forbid handovers and housekeeping. */
#include "watchdog_controls.h"
#include <engset/node.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include "case.h"
#include "needs.h"
#include "platform/clock.h"
#include "proc/process/cycle.h"
#include "proc/schedule/schedule.h"

enum { LONG_RUN_MS = 50 }; /* five times what a holder may keep its scheduler */

static int64_t handovers[ESI_WATCH_FORCED + 1];

static bool worker_has_scheduler(void)
{
    esi_enter();
    const bool has_scheduler = esi_worker_self()->scheduler != NULL;
    esi_leave();
    return has_scheduler;
}

static void blocks_under_each_control(void *unused)
{
    (void)unused;
    for (int control = ESI_WATCH_NORMAL; control <= ESI_WATCH_FORCED; control++) {
        watchdog_control(ESI_WATCH_FORBIDDEN, ESI_WATCH_NORMAL);
        while (!worker_has_scheduler())
            es_sleep(1);
        const int64_t before = esi_node.handovers;
        watchdog_control((enum esi_watch_control)control, ESI_WATCH_NORMAL);
        for (int i = 0; i < LONG_RUN_MS; i++) {
            usleep(1000);
            watchdog_await_checks(1);
        }
        handovers[control] = esi_node.handovers - before;
    }
    watchdog_control(ESI_WATCH_NORMAL, ESI_WATCH_NORMAL);
}

TEST(a_blocked_process_keeps_its_scheduler_only_while_handovers_are_forbidden)
{
    assert_int_equal(es_run(blocks_under_each_control, NULL, &(es_options){.schedulers = 1}), 0);
    assert_int_not_equal(handovers[ESI_WATCH_NORMAL], 0);
    assert_int_equal(handovers[ESI_WATCH_FORBIDDEN], 0);
    assert_int_not_equal(handovers[ESI_WATCH_FORCED], 0);
}

static _Atomic(uint64_t) job_count, job_now_ns;

static uint64_t job_run(uint64_t now_ns, bool has_run)
{
    (void)has_run;
    job_now_ns = now_ns;
    job_count++;
    return ESI_NO_DEADLINE;
}

/* Returns how often the job runs in three checks. */
static uint64_t job_runs_under(enum esi_watch_control control)
{
    watchdog_control(ESI_WATCH_NORMAL, control);
    const uint64_t before = job_count;
    watchdog_await_checks(3);
    return job_count - before;
}

TEST(a_forbidden_job_does_not_run_and_a_forced_one_is_due)
{
    esi_cycle_hooks.tick = job_run;
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    assert_int_equal(job_runs_under(ESI_WATCH_FORBIDDEN), 0);
    assert_int_not_equal(job_runs_under(ESI_WATCH_NORMAL), 0);
    const uint64_t normal_ns = job_now_ns;
    assert_in_range(normal_ns, 1, esi_clock_now_ns());
    assert_int_not_equal(job_runs_under(ESI_WATCH_FORCED), 0);
    assert_in_range(job_now_ns, esi_clock_now_ns() + 60 * ESI_NS_PER_S, UINT64_MAX);
    watchdog_control(ESI_WATCH_NORMAL, ESI_WATCH_NORMAL);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
    esi_cycle_hooks.tick = NULL;
}

static _Atomic(struct esi_worker *) looping_worker;
static _Atomic(uint64_t) call_count;
static _Atomic(bool) may_stop_looping;
static void (*looped_call)(void);

/* The lock keeps the process on its thread. */
static void loops_under_a_lock(void)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    looping_worker = esi_worker_self();
    while (!may_stop_looping) {
        looped_call();
        call_count++;
    }
    pthread_mutex_unlock(&mutex);
}

static void looks_at_nothing(struct esi_worker *worker, void *unused)
{
    (void)worker;
    (void)unused;
}

/* A handover and a kill both begin with such a catch. Many attempts succeed, however the cores are shared. */
static void assert_loop_can_be_caught(void (*call)(void))
{
    enum { ATTEMPTS = 200 };
    if (ESI_TSAN)
        skip_since("ThreadSanitizer defines the functions of pthreads, so no lock is counted");
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    watchdog_control(ESI_WATCH_FORBIDDEN, ESI_WATCH_NORMAL);
    looped_call = call;
    may_stop_looping = false;
    es_spawn(loops_under_a_lock);
    int caught = 0;
    for (int i = 0; i < ATTEMPTS; i++) {
        for (const uint64_t before = call_count; call_count == before;)
            usleep(50);
        caught += esi_worker_look_at(looping_worker, looks_at_nothing, NULL);
    }
    may_stop_looping = true;
    watchdog_control(ESI_WATCH_NORMAL, ESI_WATCH_NORMAL);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
    assert_in_range(caught, ATTEMPTS / 10, ATTEMPTS);
}

TEST(a_process_that_calls_the_runtime_in_a_tight_loop_can_be_caught)
{
    assert_loop_can_be_caught(es_yield);
}

/* As many replacements of libc do. The system call stands for their work. */
static void enters_in_place(void)
{
    getppid();
    if (esi_enter_in_place())
        esi_leave();
}

TEST(so_can_one_that_enters_it_in_place)
{
    assert_loop_can_be_caught(enters_in_place);
}

/* As es_own() does. */
static void enters_unscheduled(void)
{
    getppid();
    esi_enter_unscheduled();
    esi_leave_unscheduled();
}

TEST(so_can_one_that_enters_it_unscheduled)
{
    assert_loop_can_be_caught(enters_unscheduled);
}
