/* streams.c - how fast are small messages that get no answer? */
#include "../savina/savina.h"

/* ---- one sender, many receivers ---- */

enum { RECEIVERS = 60 };

static void add_up(es_term argument)
{
    es_pid parent;
    int64_t count;
    expect(es_match(argument, ES_TUPLE(&parent, &count)));
    es_send(parent, receive_sum(count));
}

double stream_scatter(int64_t count)
{
    es_pid receivers[RECEIVERS];
    const int64_t rounds = count / RECEIVERS;
    const int64_t start_ns = es_now_ns();
    for (int i = 0; i < RECEIVERS; i++)
        receivers[i] = es_spawn(add_up, ES_TUPLE(es_self(), rounds));
    for (int64_t round = 0; round < rounds; round++)
        for (int i = 0; i < RECEIVERS; i++)
            es_send(receivers[i], round);
    expect(receive_sum(RECEIVERS) == RECEIVERS * (rounds * (rounds - 1) / 2));
    return since(start_ns, count);
}

/* ---- a fan-out, lanes of stages, and a fan-in ---- */

enum { LANES = 8, STAGES = 4 };

static void increment(es_term argument)
{
    es_pid next;
    int64_t count;
    expect(es_match(argument, ES_TUPLE(&next, &count)));
    for (; count > 0; count--)
        es_send(next, receive_integer() + 1);
}

double stream_lanes(int64_t count)
{
    es_pid lanes[LANES];
    const int64_t rounds = count / LANES;
    const int64_t start_ns = es_now_ns();
    const es_pid sink = es_spawn(add_up, ES_TUPLE(es_self(), rounds * LANES));
    for (int i = 0; i < LANES; i++) {
        lanes[i] = sink;
        for (int stage = 0; stage < STAGES; stage++)
            lanes[i] = es_spawn(increment, ES_TUPLE(lanes[i], rounds));
    }
    for (int64_t round = 0; round < rounds; round++)
        for (int i = 0; i < LANES; i++)
            es_send(lanes[i], round);
    expect(receive_integer() == LANES * (rounds * (rounds - 1) / 2 + rounds * STAGES));
    return since(start_ns, count);
}
