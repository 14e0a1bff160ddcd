/* metrics.c - what does an update of a metric cost, and do two threads slow each other?
 *
 * Each figure is the processor time of a thread for one update, in the median round. Two threads begin each
 * round together, on the first two processors. The shared atomic variable shows that they do run at once. */
#include <engset/metrics.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

ES_COUNTER(jobs_total, "Jobs.");
ES_COUNTER(requests_total, "Requests.", "method", "status");
ES_HISTOGRAM(job_seconds, (0.001, 0.01, 0.1, 1, 10), "Time of a job.");

enum { UPDATES = 5000, ROUNDS = 501 };

static _Thread_local volatile long plain;
static _Atomic(long) shared;
static es_counter *kept;
static _Atomic(int) arrivals;
static int thread_count;

#define CASE(name, update)                \
    static void name(void)                \
    {                                     \
        for (int i = 0; i < UPDATES; i++) \
            update;                       \
    }
CASE(add_plain, plain++)
CASE(add_atomic, shared++)
CASE(add_counter, es_counter_add(jobs_total(), 1))
CASE(add_kept, es_counter_add(kept, 1))
CASE(add_searched, es_counter_add(requests_total("GET", "200"), 1))
CASE(add_histogram, es_histogram_observe(job_seconds(), 0.05))

struct run {
    const char *name;
    void (*round)(void);
    double median_ns;
};

static double thread_time_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

static int time_compare(const void *a, const void *b)
{
    const double *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static void *run_measure(void *argument)
{
    struct run *run = argument;
    double times_ns[ROUNDS];
    cpu_set_t processors;
    CPU_ZERO(&processors);
    CPU_SET(gettid() == getpid() ? 0 : 1, &processors);
    if (sched_setaffinity(0, sizeof processors, &processors) != 0)
        perror("sched_setaffinity");
    for (int i = 0; i < ROUNDS; i++) {
        arrivals++;
        while (arrivals < (i + 1) * thread_count)
            continue;
        const double start_ns = thread_time_ns();
        run->round();
        times_ns[i] = (thread_time_ns() - start_ns) / UPDATES;
    }
    qsort(times_ns, ROUNDS, sizeof *times_ns, time_compare);
    run->median_ns = times_ns[ROUNDS / 2];
    return NULL;
}

int main(void)
{
    const struct run runs[] = {
        {"a plain variable", add_plain, 0},
        {"a shared atomic variable", add_atomic, 0},
        {"a counter without labels", add_counter, 0},
        {"a counter with two labels, series cached", add_kept, 0},
        {"a counter with two labels, series looked up", add_searched, 0},
        {"a histogram", add_histogram, 0},
    };
    kept = requests_total("GET", "200");
    puts("## Metrics\n\n| update | one thread, ns | each of two threads, ns |\n|---|---:|---:|");
    for (size_t i = 0; i < sizeof runs / sizeof *runs; i++) {
        struct run alone = runs[i], first = runs[i], second = runs[i];
        pthread_t thread;
        arrivals = 0;
        thread_count = 1;
        run_measure(&alone);
        arrivals = 0;
        thread_count = 2;
        if (pthread_create(&thread, NULL, run_measure, &second) != 0)
            return 1;
        run_measure(&first);
        pthread_join(thread, NULL);
        printf("| %s | %.1f | %.1f |\n", alone.name, alone.median_ns,
               (first.median_ns + second.median_ns) / 2);
    }
    return 0;
}
