/* long_jobs.c - a process that has computed for long runs without a scheduler, until its calls become short. */
#include <engset.h>
#include <time.h>
#include "bounds.h"
#include "expect.h"
#include "proc/schedule/worker.h"
#include "story.h"

ES_ATOMS(job, done);

enum { JOB_NS = 6000000, SHORT_CALLS = 100 };

static int64_t thread_cpu_ns(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return used.tv_sec * INT64_C(1000000000) + used.tv_nsec;
}

static bool has_scheduler(void)
{
    return atomic_load(&esi_worker_self()->holds) != NULL;
}

static bool is_measured(struct esi_worker *worker)
{
    pthread_mutex_lock(&worker->handover);
    const bool is = worker->job_since_ns != 0;
    pthread_mutex_unlock(&worker->handover);
    return is;
}

/* It lasts until the watchdog has noticed it, and then for a whole job. */
static void compute(void)
{
    struct esi_worker *worker = esi_worker_self();
    while (!is_measured(worker)) {
        for (volatile int i = 0; i < 10000; i++)
            continue;
    }
    for (const int64_t end_ns = thread_cpu_ns() + JOB_NS; thread_cpu_ns() < end_ns;)
        continue;
}

static void call_runtime(void)
{
    es_send(es_self(), done);
    EXPECT(got(done));
}

REAL_STORY(a_process_continues_without_a_scheduler_between_long_jobs, 1, "")
{
    compute();
    struct esi_worker *const worker = esi_worker_self();
    for (int i = 0; i < SHORT_CALLS / 4; i++) {
        call_runtime();
        EXPECT(!has_scheduler());
        EXPECT(esi_worker_self() == worker);
        compute();
    }
}

REAL_STORY(short_calls_bring_it_back_to_a_scheduler, 1, "")
{
    compute();
    for (int i = 0; i < SHORT_CALLS; i++)
        call_runtime();
    EXPECT_INT(esi_current_process()->long_job_credit, 0);
}

/* The reply says whether the callback began with a scheduler. */
static es_answer worker_call(int *state, es_term request, es_from from)
{
    (void)state, (void)from;
    const bool had_scheduler = has_scheduler();
    if (es_is(request, job))
        compute();
    return es_reply(had_scheduler);
}
ES_SERVER(worker_server, int, .call = worker_call);

/* The thread of the last job may still be on its way to the spares. */
static bool begins_with_scheduler(es_pid server, es_atom request)
{
    bool answer = false;
    REPEAT_UNTIL(atomic_load(&esi_node.spare_count) > 0 || !es_is(es_from_atom(request), job), es_sleep(1));
    EXPECT_INT(es_try_ask(server, request, PATIENCE_MS, &answer), ES_OK);
    return answer;
}

REAL_STORY(a_spare_thread_resumes_it_after_a_wait_until_its_work_is_short, 1, "")
{
    const es_pid server = es_start_link(&worker_server, 0);
    bool answer;
    EXPECT_INT(es_try_ask(server, job, PATIENCE_MS, &answer), ES_OK);
    for (int i = 0; i < 10; i++)
        EXPECT(!begins_with_scheduler(server, job));
    for (int i = 0; i < 5; i++)
        begins_with_scheduler(server, done);
    REPEAT_UNTIL(begins_with_scheduler(server, done), (void)0);
}

REAL_STORY(a_pinned_process_resumes_on_its_own_thread, 1, "")
{
    es_pin();
    struct esi_worker *const worker = esi_worker_self();
    for (int i = 0; i < 10; i++) {
        compute();
        es_sleep(1);
        EXPECT(esi_worker_self() == worker);
    }
    es_unpin();
}

static _Atomic(int) job_count;

static void computes_forever(void)
{
    for (;; job_count++) {
        compute();
        call_runtime();
    }
}

REAL_STORY(it_can_be_suspended_and_killed, 1, "")
{
    es_ref monitor;
    job_count = 0;
    const es_pid pid = es_spawn_monitor(&monitor, computes_forever);
    REPEAT_UNTIL(job_count >= 3, es_sleep(1));
    EXPECT_INT(es_suspend(pid), ES_OK);
    const int count = job_count;
    es_info info;
    EXPECT(es_process_info(pid, &info));
    EXPECT_INT(info.state, ES_STATE_SUSPENDED);
    es_resume(pid);
    REPEAT_UNTIL(job_count >= count + 3, es_sleep(1));
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(monitor, pid, es_am_killed));
}

static void leaves_the_last_spare_thread(void)
{
    compute();
    call_runtime();
    EXPECT(esi_worker_self()->job_since_ns == 0);
}

TEST(half_of_the_spare_threads_remain_for_processes_that_block)
{
    story_begin(leaves_the_last_spare_thread);
    const es_options options = {.schedulers = 1, .spare_thread_limit = 1};
    story_check(es_run(story_first, NULL, &options), "real node", 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
