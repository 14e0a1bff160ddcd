/* steady.c - waits until cores run at their full speed.
 *
 *     steady measure         prints the time of a probe at full speed, in nanoseconds; takes five seconds
 *     steady wait NS [MS]    ends when each core needs about NS for a probe; with status 1 after MS
 *                            milliseconds, which count as at least 20 and at most 5,000, the default
 *
 * The cores are those that this OS process may use. A core of a virtual machine shares its execution units
 * with another hardware thread, which other guests use for seconds at a time. Most programs then take 1.4 to
 * 2 times as long. scripts/bench.sh starts its runs outside such phases. */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { PROBE_STEPS = 1500000, PROBES_IN_A_ROW = 5, SLOWER_PERCENT = 15, CORES_MAX = 8 };
enum { TIMEOUT_MIN_MS = 20, TIMEOUT_MAX_MS = 5000 };

static struct core {
    pthread_t thread;
    size_t number;
    int64_t fastest_ns;
    _Atomic(int) fast_in_a_row;
} cores[CORES_MAX];
static int core_count;
static int64_t limit_ns, end_ns;
static _Atomic(bool) is_steady;

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

/* Returns the time of about a millisecond of work. The sums are independent, so that they fill the execution
 * units: a single chain is as fast on a shared core. */
static int64_t probe_ns(void)
{
    uint64_t a = 1, b = 2, c = 3, d = 4, e = 5, f = 6;
    const int64_t start_ns = now_ns();
    for (uint64_t i = 0; i < PROBE_STEPS; i++) {
        d += a += i;
        e ^= b ^= i;
        f += c -= i;
        __asm__ volatile("" : "+r"(a), "+r"(b), "+r"(c), "+r"(d), "+r"(e), "+r"(f));
    }
    return now_ns() - start_ns;
}

static bool all_are_fast(void)
{
    for (int i = 0; i < core_count; i++)
        if (cores[i].fast_in_a_row < PROBES_IN_A_ROW)
            return false;
    return true;
}

static void *core_probe(void *argument)
{
    struct core *core = argument;
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(core->number, &one);
    if (sched_setaffinity(0, sizeof one, &one) != 0) {
        perror("steady: sched_setaffinity");
        _Exit(2);
    }
    while (!is_steady && now_ns() < end_ns) {
        const int64_t time_ns = probe_ns();
        if (!core->fastest_ns || time_ns < core->fastest_ns)
            core->fastest_ns = time_ns;
        core->fast_in_a_row = time_ns <= limit_ns ? core->fast_in_a_row + 1 : 0;
        if (all_are_fast())
            is_steady = true;
    }
    return NULL;
}

/* Probes all cores at once until all are fast, for at most `timeout_ms`. False: a thread did not start. */
static bool probe_all(int64_t timeout_ms)
{
    cpu_set_t allowed;
    if (sched_getaffinity(0, sizeof allowed, &allowed) != 0)
        return false;
    for (size_t number = 0; number < CPU_SETSIZE && core_count < CORES_MAX; number++)
        if (CPU_ISSET(number, &allowed))
            cores[core_count++].number = number;
    end_ns = now_ns() + timeout_ms * 1000000;
    for (int i = 0; i < core_count; i++)
        if (pthread_create(&cores[i].thread, NULL, core_probe, &cores[i]) != 0)
            return false;
    for (int i = 0; i < core_count; i++)
        pthread_join(cores[i].thread, NULL);
    return true;
}

int main(int argc, char **argv)
{
    const bool measures = argc == 2 && strcmp(argv[1], "measure") == 0;
    if (!measures && !((argc == 3 || argc == 4) && strcmp(argv[1], "wait") == 0)) {
        (void)fputs("usage: steady measure | steady wait NS [MS]\n", stderr);
        return 2;
    }
    if (!measures)
        limit_ns = strtoll(argv[2], NULL, 10) / 100 * (100 + SLOWER_PERCENT);
    int64_t timeout_ms = argc == 4 ? strtoll(argv[3], NULL, 10) : TIMEOUT_MAX_MS;
    if (timeout_ms > TIMEOUT_MAX_MS)
        timeout_ms = TIMEOUT_MAX_MS;
    if (!probe_all(timeout_ms < TIMEOUT_MIN_MS ? TIMEOUT_MIN_MS : timeout_ms)) {
        (void)fputs("steady: cannot start a thread for each core\n", stderr);
        return 2;
    }
    if (!measures)
        return !is_steady;
    int64_t slowest_ns = 0; /* cores may be of two kinds */
    for (int i = 0; i < core_count; i++)
        if (cores[i].fastest_ns > slowest_ns)
            slowest_ns = cores[i].fastest_ns;
    printf("%lld\n", (long long)slowest_ns);
    return 0;
}
