/* isolated.c - how much processor time does an empty call to a confined pool take, in the node and the worker together?
 *
 *   engset-bench-isolated CALLS     prints the nanoseconds per call
 *
 * One caller makes one call at a time. scripts/bench-isolated compares it with Python. */
#include <engset.h>
#include <time.h>

ES_ATOMS(nothing, cpu_time);

static int64_t cpu_ns(void)
{
    struct timespec time;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
    return time.tv_sec * INT64_C(1000000000) + time.tv_nsec;
}

static es_answer worker_call(int *unused, es_term request, es_from from)
{
    (void)unused, (void)from;
    return es_reply(es_is(request, cpu_time) ? cpu_ns() : 0);
}
ES_SERVER(worker, int, .call = worker_call);

/* The grace is long, since a replacement would lose the worker's time. */
ES_POOL(workers, .worker = &worker, .isolated = true, .grace_ms = 60000,
        .isolation = {.memory_bytes = 256 << 20, .confined = true});

static int64_t call(es_pid pool, es_atom request)
{
    es_term reply = es_none();
    int64_t number = 0;
    es_must(es_pool_call(pool, request, 60000, &reply));
    es_get_int64(reply, &number);
    es_drop(reply);
    return number;
}

ES_MAIN(args)
{
    const long calls = args.count > 1 ? strtol(args.values[1], NULL, 10) : 0;
    es_pid pool;
    if (calls <= 0) {
        fprintf(stderr, "Usage: engset-bench-isolated CALLS\n");
        es_halt(2);
    }
    es_must(es_try_start(ES_WITH(.link = true), &workers, es_nil(), &pool, NULL));
    const int64_t before_ns = call(pool, cpu_time) + cpu_ns();
    for (long i = 0; i < calls; i++)
        call(pool, nothing);
    const int64_t after_ns = call(pool, cpu_time) + cpu_ns();
    printf("%lld\n", (long long)((after_ns - before_ns) / calls));
}
