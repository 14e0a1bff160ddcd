/* watchdog_rounds.c - a slow round over the threads without a scheduler does not delay the watchdog's other work.
 *
 * Beside a thousand computing threads, each visit may wait for a core. Here a visit is slow because it takes long
 * to read the visited thread's clock. */
#include <engset/blocking.h>
#include <engset/node.h>
#include <engset/spawn.h>
#include "case.h"
#include "needs.h"
#include "platform/park.h"
#include "platform/thread_clock.h"
#include "proc/schedule/schedule.h"
#include "watchdog_controls.h"

enum { JOBS_MAX = 64 };

static struct job {
    _Atomic(struct esi_worker *) worker;
    _Atomic(clockid_t) clock; /* 0: it can be read quickly */
    _Atomic(int) visit_count;
    es_pid pid;
} jobs[JOBS_MAX];
static _Atomic(int) job_count;
static _Atomic(uint64_t) visit_ns;
static int gate[2];

static __thread uint32_t slow_check; /* the last check in which this thread has made a slow visit */
static __thread const struct job *slow_job;
static _Atomic(int) further_visit_count, pause_count; /* in a check that has already made a slow visit */

static bool check_is_behind(void)
{
    return slow_job && slow_check == esi_watch_controls.check_count;
}

static void job_visit_slowly(struct job *job)
{
    if (check_is_behind() && job != slow_job)
        further_visit_count++;
    slow_check = esi_watch_controls.check_count;
    slow_job = job;
    for (const uint64_t until_ns = esi_clock_now_ns() + visit_ns; esi_clock_now_ns() < until_ns;)
        usleep(100);
    job->visit_count++;
}

int __real_clock_gettime(clockid_t clock, struct timespec *out);
int __wrap_clock_gettime(clockid_t clock, struct timespec *out);
int __wrap_clock_gettime(clockid_t clock, struct timespec *out)
{
    for (int i = 0; i < JOBS_MAX; i++)
        if (clock != 0 && clock == jobs[i].clock)
            job_visit_slowly(&jobs[i]);
    if (clock >= 0)
        return __real_clock_gettime(clock, out);
    /* No thread seems to compute, so the watchdog keeps reading these clocks. */
    *out = (struct timespec){.tv_sec = 1};
    return 0;
}

bool __real_esi_park_wait(struct esi_park *park, uint64_t deadline_ns);
bool __wrap_esi_park_wait(struct esi_park *park, uint64_t deadline_ns);
bool __wrap_esi_park_wait(struct esi_park *park, uint64_t deadline_ns)
{
    if (check_is_behind() && deadline_ns > esi_clock_now_ns())
        pause_count++;
    return __real_esi_park_wait(park, deadline_ns);
}

static void job_block(void)
{
    ES_BLOCKING {
        char byte;
        jobs[job_count++].worker = esi_worker_self();
        (void)!read(gate[0], &byte, 1);
    }
}

/* Starts a node with `count` blocked jobs. Each visit to one of them takes `length_ns`. */
static void jobs_start(int count, uint64_t length_ns)
{
    job_count = 0;
    visit_ns = length_ns;
    assert_int_equal(pipe(gate), 0);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    for (int i = 0; i < count; i++) {
        jobs[i].worker = NULL;
        jobs[i].visit_count = 0;
        jobs[i].pid = es_spawn(job_block);
        while (!jobs[i].worker || jobs[i].worker->holds)
            watchdog_await_checks(1);
    }
    watchdog_await_checks(1); /* no check takes them for holders any more */
    for (int i = 0; i < count; i++)
        jobs[i].clock = esi_thread_clock(jobs[i].worker->tid);
}

static void jobs_stop(void)
{
    for (int i = 0; i < JOBS_MAX; i++)
        jobs[i].clock = 0;
    close(gate[1]);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
    close(gate[0]);
}

TEST(a_check_that_has_spent_a_tick_on_other_threads_leaves_the_rest_to_the_next_one)
{
    enum { JOBS = 8, VISITS = 25 }; /* so many that the jobs need only slow ticks at the end */
    jobs_start(JOBS, ESI_TURN_NS);
    for (int i = 0; i < JOBS; i++) /* nothing wakes the watchdog, so it must not fall asleep */
        while (jobs[i].visit_count < VISITS)
            usleep(1000);
    const int further_visits = further_visit_count, pauses = pause_count;
    jobs_stop();
    assert_int_equal(further_visits, 0);
    assert_int_equal(pauses, 0);
}

static _Atomic(int) stranded_count = -1;

static void kills_a_job(void)
{
    es_send_exit(jobs[0].pid, es_am_kill);
    while (es_is_alive(jobs[0].pid))
        es_sleep(1);
    stranded_count = esi_node.stranded_count;
}

TEST(a_round_of_more_than_a_second_does_not_strand_a_process_that_can_be_interrupted)
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer delays the kill signal");
    jobs_start(JOBS_MAX, 20 * ESI_NS_PER_MS);
    es_spawn(kills_a_job);
    while (stranded_count < 0)
        usleep(1000);
    jobs_stop();
    assert_int_equal(stranded_count, 0);
}
