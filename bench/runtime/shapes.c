/* shapes.c - what does a second core gain in programs of several shapes, when each message costs some work?
 *
 * The name of a benchmark ends with the amount of work: shape_farm_10us. */
#include "../bench.h"
#include <stdlib.h>
#include <string.h>

ES_ATOMS(job, result);

enum { PAIRS = 8, STAGES = 8, WORKERS = 16, WINDOW = 64, CHANNEL_CAPACITY = 128 };
/* At 3 GHz. The number is fixed, so that each run and each peer does the same work. */
enum { STEPS_PER_US = 500 };

static int64_t steps;

/* Sets the amount of work, and returns the time. */
static int64_t shape_start(void)
{
    steps = (int64_t)(strtod(strrchr(benchmark_name(), '_') + 1, NULL) * STEPS_PER_US);
    expect(steps > 0);
    return es_now_ns();
}

/* Returns value + 1 after `steps` steps of xorshift, which never gives 0. */
static int64_t increment(int64_t value)
{
    uint64_t x = (uint64_t)value | 1;
    for (int64_t i = steps; i > 0; i--) {
        x ^= x << 13;
        x ^= x >> 7;
        x ^= x << 17;
    }
    return value + (x != 0);
}

static int64_t receive_result(void)
{
    int64_t value = 0;
    es_receive
        es_case(ES_TUPLE(result, &value)) {
        }
    return value;
}

static void worker(void)
{
    es_pid from;
    int64_t value;
    for (;;)
        es_receive
            es_case(ES_TUPLE(job, &from, &value))
                es_send(from, ES_TUPLE(result, increment(value)));
}

static void player(es_term argument)
{
    es_pid parent, partner = es_spawn(worker);
    int64_t count, value = 0;
    expect(es_match(argument, ES_TUPLE(&parent, &count)));
    while (value < count) {
        es_send(partner, ES_TUPLE(job, es_self(), increment(value)));
        value = receive_result();
    }
    es_send(parent, ES_TUPLE(result, value));
}

double shape_pairs(int64_t count)
{
    int64_t total = 0, start_ns = shape_start();
    for (int i = 0; i < PAIRS; i++)
        es_spawn(player, ES_TUPLE(es_self(), count / PAIRS));
    for (int i = 0; i < PAIRS; i++)
        total += receive_result();
    expect(total == count);
    return since(start_ns, count);
}

static void stage(es_term argument)
{
    es_pid next;
    expect(es_match(argument, &next));
    for (;;) {
        const int64_t value = increment(receive_result());
        es_send(next, ES_TUPLE(result, value));
    }
}

double shape_pipeline(int64_t count)
{
    const int64_t items = count / STAGES, start_ns = shape_start();
    es_pid first = es_self();
    for (int i = 0; i < STAGES; i++)
        first = es_spawn(stage, first);
    for (int64_t i = 0; i < items + WINDOW; i++) {
        if (i >= WINDOW)
            expect(receive_result() == i - WINDOW + STAGES);
        if (i < items)
            es_send(first, ES_TUPLE(result, i));
    }
    return since(start_ns, count);
}

double shape_farm(int64_t count)
{
    int64_t total = 0, start_ns = shape_start();
    es_pid workers[WORKERS];
    for (int i = 0; i < WORKERS; i++)
        workers[i] = es_spawn(worker);
    for (int64_t i = 0; i < count + WINDOW; i++) {
        if (i >= WINDOW)
            total += receive_result();
        if (i < count)
            es_send(workers[i % WORKERS], ES_TUPLE(job, es_self(), i));
    }
    expect(total == count * (count + 1) / 2);
    return since(start_ns, count);
}

double shape_phases(int64_t count)
{
    const int64_t start_ns = shape_start();
    es_pid workers[WORKERS];
    for (int i = 0; i < WORKERS; i++)
        workers[i] = es_spawn(worker);
    for (int64_t phase = 0; phase < count / WORKERS; phase++) {
        for (int i = 0; i < WORKERS; i++)
            es_send(workers[i], ES_TUPLE(job, es_self(), phase));
        for (int i = 0; i < WORKERS; i++)
            expect(receive_result() == phase + 1);
    }
    return since(start_ns, count);
}

typedef struct {
    es_chan(int64_t) in, out;
} stage_channels;

static void channel_stage(stage_channels *channels)
{
    int64_t value;
    while (es_chan_recv(channels->in, &value) == ES_OK)
        es_chan_send(channels->out, increment(value));
}

double shape_channels(int64_t count)
{
    static stage_channels stages[STAGES];
    const int64_t items = count / STAGES, start_ns = shape_start();
    for (int i = 0; i < STAGES; i++) {
        stages[i].in = i > 0 ? stages[i - 1].out : es_chan_new(int64_t, CHANNEL_CAPACITY);
        stages[i].out = es_chan_new(int64_t, CHANNEL_CAPACITY);
        es_spawn(channel_stage, &stages[i]);
    }
    for (int64_t i = 0, value = 0; i < items + WINDOW; i++) {
        if (i >= WINDOW)
            expect(es_chan_recv(stages[STAGES - 1].out, &value) == ES_OK && value == i - WINDOW + STAGES);
        if (i < items)
            es_chan_send(stages[0].in, i);
    }
    return since(start_ns, count);
}

static void branch(int64_t *value)
{
    *value = increment(*value);
}

double shape_par(int64_t count)
{
    int64_t values[WORKERS] = {0}, start_ns = shape_start();
    for (int64_t phase = 0; phase < count / WORKERS; phase++)
        es_par {
            for (int i = 0; i < WORKERS; i++)
                es_branch(branch, &values[i]);
        }
    for (int i = 0; i < WORKERS; i++)
        expect(values[i] == count / WORKERS);
    return since(start_ns, count);
}

/* ---- flows: no reply paces the source ---- */

/* Sums so many results, and sends the sum on. */
static void sink(es_term argument)
{
    es_pid to;
    int64_t count, total = 0;
    expect(es_match(argument, ES_TUPLE(&to, &count)));
    for (int64_t i = 0; i < count; i++)
        total += increment(receive_result());
    es_send(to, ES_TUPLE(result, total));
}

double flow_feed(int64_t count)
{
    int64_t total = 0, start_ns = shape_start();
    es_pid sinks[WORKERS];
    for (int i = 0; i < WORKERS; i++)
        sinks[i] = es_spawn(sink, ES_TUPLE(es_self(), count / WORKERS));
    for (int64_t i = 0; i < count; i++)
        es_send(sinks[i % WORKERS], ES_TUPLE(result, i));
    for (int i = 0; i < WORKERS; i++)
        total += receive_result();
    expect(total == count * (count + 1) / 2);
    return since(start_ns, count);
}

static void splitter(es_term argument)
{
    es_pid joiner, branches[STAGES];
    expect(es_match(argument, &joiner));
    for (int i = 0; i < STAGES; i++)
        branches[i] = es_spawn(stage, es_spawn(stage, joiner));
    for (;;) {
        const int64_t value = increment(receive_result());
        es_send(branches[value % STAGES], ES_TUPLE(result, value));
    }
}

double flow_split(int64_t count)
{
    enum { HOPS = 4 }; /* the splitter, two stages, and the sink */
    const int64_t items = count / HOPS, start_ns = shape_start();
    const es_pid first = es_spawn(splitter, es_spawn(sink, ES_TUPLE(es_self(), items)));
    for (int64_t i = 0; i < items; i++)
        es_send(first, ES_TUPLE(result, i));
    expect(receive_result() == items * (items - 1) / 2 + items * HOPS);
    return since(start_ns, count);
}
