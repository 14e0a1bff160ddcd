/* lateness.c - how late does a short sleep end, while other processes compute in bursts between messages? */
#include "../bench.h"
#include <stdlib.h>
#include <time.h>

ES_ATOMS(again);

enum { SLEEP_MS = 3, NS_PER_MS = 1000000 };

/* Not es_now_ns(): a burst does not call the runtime. */
static int64_t clock_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

static void (*compute)(int64_t iterations) = work;

static void compute_in_bursts(es_term argument)
{
    int64_t burst_ns;
    expect(es_match(argument, &burst_ns));
    for (;;) {
        for (const int64_t end_ns = clock_ns() + burst_ns; clock_ns() < end_ns;)
            compute(2000);
        es_send(es_self(), again);
        es_receive
            es_case(again) {
            }
    }
}

/* Returns the 99th percentile of `count` sleeps. The median is a second figure. */
static double lateness(int64_t count, int busy_per_scheduler, int64_t burst_ns, const char *median_name)
{
    int64_t *late_ns = malloc((size_t)count * sizeof *late_ns);
    expect(late_ns);
    es_node_info node;
    es_node_info_get(&node);
    for (int i = 0; i < busy_per_scheduler * node.schedulers; i++)
        es_spawn(compute_in_bursts, burst_ns);
    for (int64_t i = 0; i < count; i++) {
        const int64_t due_ns = clock_ns() + (int64_t)SLEEP_MS * NS_PER_MS;
        es_sleep(SLEEP_MS);
        late_ns[i] = clock_ns() - due_ns;
        expect(late_ns[i] >= 0);
    }
    also(median_name, "ns_per_op", percentile(late_ns, count, 50));
    const double figure = percentile(late_ns, count, 99);
    free(late_ns);
    return figure;
}

double late_200us(int64_t count)
{
    return lateness(count, 2, 200000, "late_200us_median");
}

double late_50ms(int64_t count)
{
    return lateness(count, 8, 50000000, "late_50ms_median");
}

double late_50ms_preempt(int64_t count)
{
    compute = preempted_work;
    return lateness(count, 8, 50000000, "late_50ms_preempt_median");
}
