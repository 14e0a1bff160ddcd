/* blocking.c - how many calls a second do callers make that sleep in libc, as threads and as processes?
 *
 *     engset-bench-blocking [CALLERS [MILLISECONDS]]      64 callers, 1000 ms for each case
 *
 * A row gives the rate, its ratio to that of the threads, and the processor time for a call. */
#include <engset.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

ES_ATOMS(work);

enum { CALLERS_MAX = 10000, WARM_UP_MS = 200, STOP_MS = 5000 };

struct figures {
    double calls_per_s, cpu_us;
};

static int caller_count = 64, duration_ms = 1000;
static useconds_t sleep_us;
static _Atomic(int64_t) calls;
static _Atomic(bool) is_over;

static double seconds_of(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Counts the calls while the callers run, and then tells them to end. Runs in the main thread. */
static struct figures measure(void)
{
    usleep(WARM_UP_MS * 1000);
    const int64_t calls_before = calls;
    const double start_s = seconds_of(CLOCK_MONOTONIC), cpu_before_s = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
    usleep((useconds_t)duration_ms * 1000);
    const double count = (double)(calls - calls_before);
    const double cpu_s = seconds_of(CLOCK_PROCESS_CPUTIME_ID) - cpu_before_s;
    const double time_s = seconds_of(CLOCK_MONOTONIC) - start_s;
    is_over = true;
    return (struct figures){count / time_s, cpu_s * 1e6 / count};
}

/* ---- the callers ---- */

static void *thread_sleeps(void *unused)
{
    for (; !is_over; calls++)
        usleep(sleep_us);
    return unused;
}

/* es_yield() stands for the message that a process takes between two calls. Without any call of the runtime each
 * process would soon have a thread for good. */
static void sleeps_unchanged(void)
{
    for (; !is_over; calls++) {
        usleep(sleep_us);
        es_yield();
    }
}

static void sleeps_in_a_block(void)
{
    for (; !is_over; calls++) {
        ES_BLOCKING {
            usleep(sleep_us);
        }
        es_yield();
    }
}

typedef struct {
    int unused;
} sleeper;

static es_answer sleeper_call(sleeper *self, es_term request, es_from from)
{
    (void)self, (void)from;
    usleep(sleep_us);
    return es_reply(request);
}
ES_SERVER(sleeper_server, sleeper, .call = sleeper_call, .blocks = true);

static void calls_a_server(void)
{
    es_pid server;
    if (es_try_start(NULL, &sleeper_server, 0, &server, NULL) != ES_OK)
        abort();
    for (; !is_over; calls++)
        es_drop(es_call(server, work, ES_INFINITY));
}

/* ---- the cases ---- */

static struct figures run_threads(void)
{
    static pthread_t threads[CALLERS_MAX];
    is_over = false;
    for (int i = 0; i < caller_count; i++)
        if (pthread_create(&threads[i], NULL, thread_sleeps, NULL) != 0)
            abort();
    const struct figures figures = measure();
    for (int i = 0; i < caller_count; i++)
        pthread_join(threads[i], NULL);
    return figures;
}

static struct figures run_processes(void (*caller)(void))
{
    is_over = false;
    if (es_node_start(NULL) != ES_OK) {
        fprintf(stderr, "%s\n", es_last_detail());
        exit(1);
    }
    for (int i = 0; i < caller_count; i++)
        es_spawn(caller);
    const struct figures figures = measure();
    es_node_stop(STOP_MS);
    return figures;
}

static void print(const char *name, struct figures figures, struct figures threads)
{
    printf("| %u ms | %s | %.0f | %.2f | %.0f |\n", sleep_us / 1000, name, figures.calls_per_s,
           figures.calls_per_s / threads.calls_per_s, figures.cpu_us);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        caller_count = (int)strtol(argv[1], NULL, 10);
    if (argc > 2)
        duration_ms = (int)strtol(argv[2], NULL, 10);
    if (argc > 3 || caller_count < 1 || caller_count > CALLERS_MAX || duration_ms < 1) {
        fprintf(stderr, "Usage: %s [CALLERS [MILLISECONDS]], with at most %d callers\n", argv[0],
                CALLERS_MAX);
        return 2;
    }
    puts("## Blocking calls\n\n| sleep | callers | calls per second | ratio to threads | CPU µs per call |\n"
         "|---|---|---:|---:|---:|");
    static const useconds_t sleeps_us[] = {1000, 5000};
    for (size_t i = 0; i < sizeof sleeps_us / sizeof *sleeps_us; i++) {
        sleep_us = sleeps_us[i];
        const struct figures threads = run_threads();
        print("threads", threads, threads);
        print("processes with `ES_BLOCKING`", run_processes(sleeps_in_a_block), threads);
        print("servers with `.blocks`", run_processes(calls_a_server), threads);
        print("processes that do not declare the call", run_processes(sleeps_unchanged), threads);
    }
    return 0;
}
