/* alarms.c - what do alarms and the listing of entities cost? scripts/bench-entities runs each step in an OS process
 * of its own, on one database.
 *
 *   engset-bench-alarms DATABASE set FIRST COUNT MS   sets alarms for these keys to the time MS; prints their rate
 *   engset-bench-alarms DATABASE idle SECONDS         the per mille of a core meanwhile, and the peak KiB
 *   engset-bench-alarms DATABASE single FIRST COUNT   sets one alarm every 20 ms; the median and the 99th percentile
 *                                                     of their lateness in ms
 *   engset-bench-alarms DATABASE ring COUNT           waits for alarms that are due; the ms for all, the peak KiB, and
 *                                                     the number and the longest ms of the calls meanwhile
 *   engset-bench-alarms DATABASE list COUNT           the rows up to COUNT, the ms, and the peak KiB */
#include <engset.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include "peak_memory.h"

ES_ATOMS(database, add);

enum { CALLERS = 256, TIMEOUT_MS = 60000, SINGLE_GAP_MS = 20, SINGLE_DELAY_MS = 2000, CALL_GAP_MS = 10 };

typedef struct {
    int64_t due_ms, count;
} clock_state;
ES_STRUCT(clock_state, due_ms, count);

static _Atomic(int64_t) next_key, ring_count;
static int64_t end_key, set_ms, *lateness_ms;

static es_answer clock_call(clock_state *self, es_term request, es_from from)
{
    (void)from;
    if (es_get_int64(request, &self->due_ms))
        es_must(es_entity_set_alarm(self->due_ms));
    return es_reply(++self->count);
}

static es_answer clock_info(clock_state *self, es_term message)
{
    (void)message;
    const int64_t index = ring_count++;
    if (lateness_ms && index < end_key)
        lateness_ms[index] = es_wall_ms() - self->due_ms;
    self->due_ms = 0;
    return es_ok();
}
ES_SERVER(clock_server, clock_state, .call = clock_call, .info = clock_info, .state = ES_STATE(clock_state));
ES_ENTITIES(clocks, .server = &clock_server, .stored_version = 1, .settings = "bench", .idle_ms = 1000);
ES_APPLICATION(bench, .env = "#{}");

static long long ms_since(int64_t start_ns)
{
    return (es_now_ns() - start_ns) / 1000000;
}

static void sets_alarms(es_term unused)
{
    (void)unused;
    for (int64_t key = next_key++; key < end_key; key = next_key++)
        es_ask(ES_ENTITY("clocks", key), set_ms, TIMEOUT_MS, ES_ANY);
}

static void measure_set(const int64_t *numbers)
{
    const int64_t start_ns = es_now_ns();
    next_key = numbers[0];
    end_key = numbers[0] + numbers[1];
    set_ms = numbers[2];
    es_par {
        for (int i = 0; i < CALLERS; i++)
            es_branch(sets_alarms, i);
    }
    printf("%lld\n", numbers[1] * 1000 / (ms_since(start_ns) + 1));
}

static void measure_idle(const int64_t *numbers)
{
    es_sleep(1000); /* for the first pass over the shards */
    const clock_t before = clock();
    es_sleep(numbers[0] * 1000);
    printf("%lld %ld\n", (long long)((clock() - before) * 1000 / CLOCKS_PER_SEC / numbers[0]), peak_kib());
}

static int number_compare(const void *a, const void *b)
{
    const int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

static void measure_single(const int64_t *numbers)
{
    end_key = numbers[1];
    lateness_ms = es_alloc((size_t)end_key * sizeof *lateness_ms);
    for (int64_t i = 0; i < end_key; i++) {
        es_ask(ES_ENTITY("clocks", numbers[0] + i), es_wall_ms() + SINGLE_DELAY_MS, TIMEOUT_MS, ES_ANY);
        es_sleep(SINGLE_GAP_MS);
    }
    while (ring_count < end_key)
        es_sleep(SINGLE_GAP_MS);
    es_sleep(1000); /* for the last commit */
    qsort(lateness_ms, (size_t)end_key, sizeof *lateness_ms, number_compare);
    printf("%lld %lld\n", (long long)lateness_ms[end_key / 2], (long long)lateness_ms[end_key * 99 / 100]);
}

static void measure_ring(const int64_t *numbers)
{
    const int64_t start_ns = es_now_ns();
    long long calls = 0, longest_ms = 0;
    for (; ring_count < numbers[0]; calls++) {
        const int64_t call_ns = es_now_ns();
        es_ask(ES_ENTITY("clocks", add), add, TIMEOUT_MS, ES_ANY);
        if (ms_since(call_ns) > longest_ms)
            longest_ms = ms_since(call_ns);
        es_sleep(CALL_GAP_MS);
    }
    printf("%lld %ld %lld %lld\n", ms_since(start_ns), peak_kib(), calls, longest_ms);
}

static void measure_list(const int64_t *numbers)
{
    const int64_t start_ns = es_now_ns();
    es_listing listing = {.service = "clocks"};
    clock_state state;
    long long count = 0;
    es_entities_each(&listing, clock_state, &state) {
        count++;
        if (count == numbers[0])
            break;
    }
    es_must(listing.error);
    printf("%lld %lld %ld\n", count, ms_since(start_ns), peak_kib());
}

ES_MAIN(args)
{
    static const struct {
        const char *name;
        int number_count;
        void (*measure)(const int64_t *numbers);
    } steps[] = {
        {"set", 3, measure_set},   {"idle", 1, measure_idle}, {"single", 2, measure_single},
        {"ring", 1, measure_ring}, {"list", 1, measure_list},
    };
    int64_t numbers[3];
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        if (args.count != 3 + steps[i].number_count || strcmp(args.values[2], steps[i].name) != 0)
            continue;
        for (int k = 0; k < steps[i].number_count; k++)
            numbers[k] = strtoll(args.values[3 + k], NULL, 10);
        es_application_set_env("bench", database, args.values[1]);
        const es_pid service = es_start_link(&clocks, 0);
        es_ask(ES_ENTITY("clocks", add), add, TIMEOUT_MS, ES_ANY);
        steps[i].measure(numbers);
        es_stop_process(service, es_am_normal, ES_INFINITY);
        return;
    }
    es_exit("Usage: engset-bench-alarms DATABASE set|idle|single|ring|list NUMBER...");
}
