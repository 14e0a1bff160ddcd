/* cpu_usage.c - checks at intervals which process each thread runs, and charges it the thread's time. */
#include "observe/query/cpu_usage.h"

#include <stdlib.h>
#include "inspect/running.h"
#include "platform/clock.h"
#include "platform/thread_clock.h"

enum { INTERVAL_MS = 2 };

struct charge {
    struct esi_map_node node; /* the key is the process's id */
    int64_t used_ns;
};

struct thread {
    struct esi_running running;
    int64_t used_ns, uncharged_ns;
};

static void usage_charge(struct esi_cpu_usage *usage, uint64_t id, int64_t used_ns)
{
    const struct esi_key key = {id, 0};
    struct charge *charge = (struct charge *)esi_map_find(&usage->processes, key);
    if (!charge) {
        charge = calloc(1, sizeof *charge);
        if (!charge)
            return;
        esi_map_insert(&usage->processes, &charge->node, key);
    }
    charge->used_ns += used_ns;
}

/* Within one slice the time is exact. Otherwise the sample stands for the whole interval, as far as the thread
 * has used that much. */
static void thread_sample(struct thread *thread, struct esi_running now, int64_t interval_ns,
                          struct esi_cpu_usage *usage)
{
    const bool is_same_slice = now.slice == thread->running.slice;
    if (!now.tid || (now.tid == thread->running.tid && is_same_slice && !now.id))
        return;
    const int64_t used_ns = esi_thread_cpu_ns(now.tid), more_ns = used_ns - thread->used_ns;
    if (now.tid != thread->running.tid || used_ns < 0) {
        *thread = (struct thread){now, used_ns, 0};
        return;
    }
    *thread = (struct thread){now, used_ns, thread->uncharged_ns + more_ns};
    const int64_t share_ns = thread->uncharged_ns < interval_ns ? thread->uncharged_ns : interval_ns;
    const int64_t charged_ns = is_same_slice ? more_ns : share_ns;
    if (now.id && charged_ns > 0) {
        thread->uncharged_ns -= charged_ns;
        usage_charge(usage, now.id, charged_ns);
    }
}

void esi_cpu_usage_measure(struct esi_query *query, int duration_ms, struct esi_cpu_usage *out)
{
    const int slots = esi_running_slots();
    struct thread *threads = calloc((size_t)slots, sizeof *threads);
    struct esi_running running;
    const int64_t start_ns = (int64_t)esi_clock_now_ns();
    *out = (struct esi_cpu_usage){0};
    if (!threads) /* no process is charged */
        return;
    do {
        const int64_t interval_ns = (int64_t)esi_clock_now_ns() - start_ns - out->duration_ns;
        out->duration_ns += interval_ns;
        for (int i = 0; (i = esi_running_next(i, &running)) >= 0 && i < slots; i++)
            thread_sample(&threads[i], running, interval_ns, out);
    } while (out->duration_ns < duration_ms * (int64_t)ESI_NS_PER_MS && esi_query_sleep(query, INTERVAL_MS));
    free(threads);
}

void esi_cpu_usage_fini(struct esi_cpu_usage *usage)
{
    while (usage->processes.root)
        free(esi_map_take(&usage->processes, usage->processes.root->key));
}

int64_t esi_cpu_usage_permille(const struct esi_cpu_usage *usage, es_pid pid)
{
    const struct charge *charge =
        (struct charge *)esi_map_find(&usage->processes, (struct esi_key){pid.id, 0});
    if (!charge)
        return 0;
    return charge->used_ns < usage->duration_ns ? charge->used_ns * 1000 / usage->duration_ns : 1000;
}
