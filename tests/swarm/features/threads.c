/* tests/swarm/features/threads.c - blocking calls, pinned processes, and threads outside the runtime. */
#include <errno.h>
#include <pthread.h>
#include <unistd.h>
#include "../swarm.h"

enum { BLOCK_US_MAX = 1500, THREAD_MESSAGES = 5 };

/* ------------------------ blocking_calls: a call that times out leaves its block unchanged */

static void job_negate(void *block)
{
    int *number = block;
    usleep(swarm_below(BLOCK_US_MAX));
    *number = -*number;
}

static void blocking_calls_step(void)
{
    const int original = swarm_unique();
    int number = original;
    const int64_t deadline_ns = swarm_one_in(2) ? es_deadline_in_ms(1) : ES_INFINITY;
    const es_err error = es_blocking(job_negate, &number, sizeof number, deadline_ns);
    swarm_jitter();
    CHECK_INT("blocking.h", number, ==, error == ES_ETIMEOUT ? original : -original);
}
SWARM_FEATURE(blocking_calls);

/* ------------------------ blocking_sections: a worker may be killed while it blocks its thread (PRC-27) */

static void blocking_sections_step(void)
{
    ES_BLOCKING {
        const pid_t thread = gettid();
        usleep(swarm_below(BLOCK_US_MAX));
        swarm_jitter();
        CHECK_INT("blocking.h", gettid(), ==, thread);
    }
    if (swarm_one_in(4))
        usleep(swarm_below(BLOCK_US_MAX));
}
SWARM_FEATURE(blocking_sections);

/* ------------------------ thread_state */

static void thread_state_step(void)
{
    const int value = swarm_unique();
    errno = value;
    es_sleep(swarm_below(2));
    CHECK_INT("RES-10", errno, ==, value);

    es_pin();
    const pid_t thread = gettid();
    swarm_jitter();
    CHECK_INT("process.h", gettid(), ==, thread);
    es_unpin();
}
SWARM_FEATURE(thread_state);

/* ------------------------ dedicated_threads: no other process uses the thread of one that is pinned or holds a lock */

static __attribute__((noinline)) volatile int *thread_cell(void)
{
    static __thread volatile int cell;
    __asm__ volatile("" ::: "memory"); /* the compiler would keep the address */
    return &cell;
}

static void check_thread_is_own(void)
{
    const int value = swarm_unique();
    *thread_cell() = value;
    es_sleep(swarm_below(2));
    swarm_jitter();
    CHECK_INT("RES-11", *thread_cell(), ==, value);
}

#ifdef SWARM_THREAD_SANITIZER /* it defines the functions of pthreads in the program, where no lock is counted */
enum { LOCKS_ARE_COUNTED = false };
#else
enum { LOCKS_ARE_COUNTED = true };
#endif

static void dedicated_threads_step(void)
{
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    if (!LOCKS_ARE_COUNTED || swarm_one_in(2)) {
        es_pin();
        check_thread_is_own();
        es_unpin();
    } else {
        pthread_mutex_lock(&mutex);
        check_thread_is_own();
        pthread_mutex_unlock(&mutex);
    }
}
SWARM_FEATURE(dedicated_threads);

/* ------------------------ outside_threads: a new thread sends to the worker and calls it */

static void *thread_main(void *argument)
{
    const es_pid worker = *(es_pid *)argument;
    for (int i = 0; i < THREAD_MESSAGES; i++)
        es_send(worker, ES_TUPLE(es_am_data, i));
    const int request = swarm_unique();
    const es_err error = es_try_ask(worker, request, ES_INFINITY, request);
    if (error != ES_ECLOSED) /* the worker was killed */
        CHECK_OK("GSV-37", error);
    return NULL;
}

/* Runs in es_blocking(), where no kill can come between the creation and the join. */
static void job_run_thread(void *worker)
{
    pthread_t thread;
    CHECK_INT("pthread.h", pthread_create(&thread, NULL, thread_main, worker), ==, 0);
    pthread_join(thread, NULL);
}

static void launcher_main(void)
{
    es_pid worker = swarm_parent();
    CHECK_OK("blocking.h", es_blocking(job_run_thread, &worker, sizeof worker, ES_INFINITY));
}

static void outside_threads_step(void)
{
    const es_pid launcher = es_spawn_link(launcher_main);
    int number;
    es_term from;
    for (int i = 0; i < THREAD_MESSAGES; i++) {
        es_receive {
            es_case(ES_TUPLE(es_am_data, &number))
                CHECK_INT("SIG-09", number, ==, i);
        }
    }
    es_receive {
        es_case_call(from, &number) {
            swarm_jitter();
            es_reply_to(from, number);
        }
    }
    swarm_join(launcher);
}
SWARM_FEATURE(outside_threads);
