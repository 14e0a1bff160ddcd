/* busy_time.c - measures the time in which schedulers have work.
 *
 * A scheduler's account is one word with one writer, so all accesses to it are relaxed. Its lowest bit says
 * whether the scheduler is busy. The other bits are the busy time while it is idle, and the clock less the busy
 * time while it is busy. */
#include "proc/schedule/busy_time.h"

#include "platform/clock.h"
#include "proc/schedule/worker.h"

static struct {
    _Alignas(64) _Atomic(uint64_t) word;
} accounts[ESI_SCHEDULERS_MAX];

/* A reader may count time that the holder is about to note as idle. Prometheus takes any fall for a restart. */
static _Atomic(int64_t) reported_ns;
#define LAG_MAX_NS (INT64_MAX / 1000)

void esi_busy_time_init(int scheduler, uint64_t now_ns)
{
    atomic_store_explicit(&accounts[scheduler].word, now_ns << 1 | 1, memory_order_relaxed);
    reported_ns = 0;
}

void esi_busy_time_note(int scheduler, bool is_busy, uint64_t now_ns)
{
    const uint64_t word = atomic_load_explicit(&accounts[scheduler].word, memory_order_relaxed);
    if ((word & 1) == is_busy)
        return;
    const uint64_t time_ns = now_ns - (word >> 1);
    atomic_store_explicit(&accounts[scheduler].word, time_ns << 1 | is_busy, memory_order_relaxed);
}

/* The sums count modulo 2^63. One that is far behind the last one has really wrapped. */
static bool sum_is_behind(int64_t sum_ns, int64_t before_ns)
{
    return sum_ns <= before_ns && before_ns - sum_ns < LAG_MAX_NS;
}

int64_t esi_busy_time_ns(void)
{
    uint64_t total_ns = 0;
    for (int i = 0; i < esi_node.scheduler_count; i++) {
        const uint64_t word = atomic_load_explicit(&accounts[i].word, memory_order_relaxed);
        total_ns += word & 1 ? esi_clock_now_ns() - (word >> 1) : word >> 1;
    }
    const int64_t sum_ns = (int64_t)(total_ns & INT64_MAX);
    int64_t before_ns = reported_ns;
    while (!sum_is_behind(sum_ns, before_ns))
        if (atomic_compare_exchange_weak(&reported_ns, &before_ns, sum_ns))
            return sum_ns;
    return before_ns;
}
