/* thread_priority.c - a thread that computes without a scheduler gets long time slices, and keeps its priority. */
#include <engset.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "proc/schedule/worker.h"
#include "story.h"

static bool has_long_slices(struct esi_worker *worker)
{
    pthread_mutex_lock(&worker->handover);
    const bool has = worker->has_long_slices;
    pthread_mutex_unlock(&worker->handover);
    return has;
}

static void compute_until_slices_are_long(void)
{
    struct esi_worker *worker = esi_worker_self();
    while (!has_long_slices(worker)) {
        for (volatile int i = 0; i < 10000; i++)
            continue;
    }
}

static int64_t thread_cpu_ns(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return used.tv_sec * INT64_C(1000000000) + used.tv_nsec;
}

/* A child inherits both from the calling thread. */
static void expect_priority_after_computing(void)
{
    const int nice = getpriority(PRIO_PROCESS, (id_t)getpid());
    compute_until_slices_are_long();
    EXPECT_INT(sched_getscheduler(0), sched_getscheduler(getpid()));
    EXPECT_INT(getpriority(PRIO_PROCESS, 0), nice);
}

REAL_STORY(a_long_computation_keeps_the_policy_and_the_nice_value, 1, "")
{
    expect_priority_after_computing();
    es_yield();
    ES_BLOCKING {
        expect_priority_after_computing();
    }
}

REAL_STORY(a_thread_has_long_slices_only_while_it_computes_without_a_scheduler, 1, "")
{
    es_pin();
    struct esi_worker *worker = esi_worker_self();
    const int64_t used_before_ns = thread_cpu_ns();
    while (atomic_load(&worker->holds))
        usleep(20000);
    EXPECT(!has_long_slices(worker) || thread_cpu_ns() - used_before_ns > ESI_TURN_NS / 4);
    compute_until_slices_are_long();
    es_yield();
    EXPECT(!has_long_slices(worker));
}
