/* statistics.c - the clocks and counters of the module erlang, for other nodes to call. */
#include <engset/cluster.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/node.h>
#include <stdatomic.h>
#include <time.h>
#include "cluster/observer/process_info.h"
#include "cluster/static_link.h"
#include "platform/clock.h"

ES_ATOMS(second, millisecond, microsecond, nanosecond, native, perf_counter);
ES_ATOMS(wall_clock, runtime, exact_reductions, run_queue, total_run_queue_lengths, total_active_tasks, io,
         input, output, garbage_collection, context_switches, scheduler_wall_time);

enum { THOUSAND = 1000, MILLION = 1000000 };

void esi_statistics_is_wanted(void)
{
}

/* ---- clocks ---- */

/* `arguments` is [] or [Unit]. The native unit is the nanosecond. */
static int64_t parts_per_second(es_term arguments)
{
    es_term unit;
    int64_t parts = 0;
    if (!es_match(arguments, ES_LIST(&unit)) || es_is(unit, nanosecond) || es_is(unit, native) ||
        es_is(unit, perf_counter))
        return ESI_NS_PER_S;
    if (es_is(unit, microsecond))
        return MILLION;
    if (es_is(unit, millisecond))
        return THOUSAND;
    if (es_is(unit, second))
        return 1;
    if (!es_get_int64(unit, &parts) || parts < 1 || parts > ESI_NS_PER_S)
        es_exit(es_am_badarg);
    return parts;
}

static es_term time_in_unit(int64_t time_ns, es_term arguments)
{
    int64_t parts = parts_per_second(arguments);
    return es_keep(time_ns / ESI_NS_PER_S * parts + time_ns % ESI_NS_PER_S * parts / ESI_NS_PER_S);
}

static es_term monotonic_time(es_term arguments)
{
    return time_in_unit(es_now_ns(), arguments);
}
ES_EXPORT(erlang, monotonic_time, 0, monotonic_time);
ES_EXPORT(erlang, monotonic_time, 1, monotonic_time);

static es_term system_time(es_term arguments)
{
    return time_in_unit((int64_t)esi_clock_wall_ns(), arguments);
}
ES_EXPORT(erlang, system_time, 0, system_time);
ES_EXPORT(erlang, system_time, 1, system_time);

/* Returns {Megaseconds, Seconds, Microseconds}. The results increase strictly. */
static es_term timestamp(es_term arguments)
{
    static _Atomic(int64_t) last_us;
    int64_t wall_us = (int64_t)esi_clock_wall_ns() / THOUSAND, before_us = last_us, now_us;
    (void)arguments;
    do
        now_us = wall_us > before_us ? wall_us : before_us + 1;
    while (!atomic_compare_exchange_weak(&last_us, &before_us, now_us));
    return es_keep(ES_TUPLE(now_us / MILLION / MILLION, now_us / MILLION % MILLION, now_us % MILLION));
}
ES_EXPORT(erlang, now, 0, timestamp);
ES_EXPORT(erlang, timestamp, 0, timestamp);

/* ---- statistics/1 ---- */

struct sums {
    int64_t reductions, runnable, running;
};

/* Sums over the processes that exist now. */
static struct sums sums_of_processes(void)
{
    struct sums sums = {0};
    size_t count;
    es_info *all = esi_all_processes(&count);
    for (size_t i = 0; i < count; i++) {
        sums.reductions += all[i].reductions;
        sums.runnable += all[i].state == ES_STATE_RUNNABLE;
        sums.running += all[i].state == ES_STATE_RUNNING;
    }
    es_free(all);
    return sums;
}

/* {Total, SinceLastCall} */
static es_term total_and_growth(int64_t total, _Atomic(int64_t) *last)
{
    int64_t before = atomic_exchange(last, total);
    return es_keep(ES_TUPLE(total, total > before ? total - before : 0));
}

static es_term statistics(es_term arguments)
{
    static _Atomic(int64_t) last_wall_ms, last_run_ms, last_reductions;
    es_term key;
    if (!es_match(arguments, ES_LIST(&key)))
        es_exit(es_am_badarg);
    if (es_is(key, wall_clock))
        return total_and_growth(esi_uptime_ms(), &last_wall_ms);
    if (es_is(key, runtime))
        return total_and_growth(clock() / (CLOCKS_PER_SEC / THOUSAND), &last_run_ms);
    if (es_is(key, es_am_reductions) || es_is(key, exact_reductions))
        return total_and_growth(sums_of_processes().reductions, &last_reductions);
    if (es_is(key, run_queue) || es_is(key, total_run_queue_lengths))
        return es_keep(sums_of_processes().runnable);
    if (es_is(key, total_active_tasks)) {
        struct sums sums = sums_of_processes();
        return es_keep(sums.runnable + sums.running);
    }
    /* The node does not count the rest. */
    if (es_is(key, io))
        return es_keep(ES_TUPLE(ES_TUPLE(input, 0), ES_TUPLE(output, 0)));
    if (es_is(key, garbage_collection))
        return es_keep(ES_TUPLE(0, 0, 0));
    if (es_is(key, context_switches))
        return es_keep(ES_TUPLE(0, 0));
    if (!es_is(key, scheduler_wall_time))
        es_exit(es_am_badarg);
    return es_from_atom(es_am_undefined);
}
ES_EXPORT(erlang, statistics, 1, statistics);
