/* crowd.c - many processes that all talk: a tree of them, all to all, and one to all. */
#include <string.h>
#include "bench.h"

ES_ATOMS(sum, begin, ping, pong, ready, stop, done, topics, event);

static es_pid starter;

/* ------------------------------------------------------------------ skynet */

enum { CHILDREN = 10 };

static void node(es_term argument)
{
    es_pid parent;
    int64_t first, size, total = 0, part = 0;
    expect(es_match(argument, ES_TUPLE(&parent, &first, &size)));
    if (size == 1) {
        es_send(parent, ES_TUPLE(sum, first));
        return;
    }
    for (int i = 0; i < CHILDREN; i++)
        es_spawn(node, ES_TUPLE(es_self(), first + i * (size / CHILDREN), size / CHILDREN));
    for (int i = 0; i < CHILDREN; i++) {
        es_receive
            es_case(ES_TUPLE(sum, &part)) {
            }
        total += part;
    }
    es_send(parent, ES_TUPLE(sum, total));
}

double skynet(int64_t leaves)
{
    int64_t total = 0;
    int64_t start_ns = es_now_ns();
    es_spawn(node, ES_TUPLE(es_self(), 0, leaves));
    es_receive
        es_case(ES_TUPLE(sum, &total)) {
        }
    expect(total == leaves * (leaves - 1) / 2);
    return since(start_ns, leaves);
}

/* --------------------------------------------------------------------- big */

enum { CROWD = 200 };

static es_pid crowd[CROWD];

/* Everyone pings others by turns of chance and serves until its pong comes; then until all are done. */
static void big_member(es_term argument)
{
    int64_t number, pings, served = 0;
    uint32_t chance;
    bool waits, is_over = false;
    es_pid from;
    expect(es_match(argument, ES_TUPLE(&number, &pings)));
    chance = (uint32_t)number;
    es_receive
        es_case(begin) {
        }
    for (int64_t left = pings; !is_over; left--) {
        if (left > 0) {
            chance = chance * 69069 + 1;
            int64_t other = (chance >> 16) % (CROWD - 1);
            es_send(crowd[other < number ? other : other + 1], ES_TUPLE(ping, es_self()));
        } else {
            es_send(starter, ready);
        }
        for (waits = true; waits;)
            es_receive {
                es_case(ES_TUPLE(ping, &from)) {
                    es_send(from, pong);
                    served++;
                }
                es_case(pong)
                    waits = false;
                es_case(stop) {
                    is_over = true;
                    waits = false;
                }
            }
    }
    es_send(starter, ES_TUPLE(done, served));
}

double big(int64_t count)
{
    int64_t pings = count / 2 / CROWD, total = 0, served = 0;
    starter = es_self();
    for (int i = 0; i < CROWD; i++)
        crowd[i] = es_spawn(big_member, ES_TUPLE(i, pings));
    int64_t start_ns = es_now_ns();
    for (int i = 0; i < CROWD; i++)
        es_send(crowd[i], begin);
    for (int i = 0; i < CROWD; i++)
        es_receive
            es_case(ready) {
            }
    double figure = since(start_ns, 2 * CROWD * pings);
    for (int i = 0; i < CROWD; i++)
        es_send(crowd[i], stop);
    for (int i = 0; i < CROWD; i++) {
        es_receive
            es_case(ES_TUPLE(done, &served)) {
            }
        total += served;
    }
    expect(total == CROWD * pings);
    return figure;
}

/* --------------------------------------------------------------- broadcast */

enum { SUBSCRIBERS = 10000, BODY_BYTES = 200, EVENTS_A_ROUND = 10 };

/* Adds the number and one byte of each event, and reports the sum after each round. */
static void subscriber(es_term argument)
{
    int64_t rounds, number;
    es_bin body;
    expect(es_match(argument, &rounds));
    expect(es_registry_join(topics, event, ES_NIL) == ES_OK);
    es_send(starter, ready);
    for (; rounds > 0; rounds--) {
        int64_t total = 0;
        for (int i = 0; i < EVENTS_A_ROUND; i++)
            es_receive
                es_case(ES_TUPLE(event, &number, &body))
                    total += number + body.data[number];
        es_send(starter, ES_TUPLE(done, total));
    }
}

double broadcast(int64_t count)
{
    const int64_t rounds = count / SUBSCRIBERS / EVENTS_A_ROUND;
    uint8_t body[BODY_BYTES];
    int64_t total = 0;
    starter = es_self();
    for (int i = 0; i < SUBSCRIBERS; i++) {
        es_spawn(subscriber, rounds);
        es_receive
            es_case(ready) {
            }
    }
    const int64_t start_ns = es_now_ns();
    for (int64_t round = 0; round < rounds; round++) {
        for (int number = 0; number < EVENTS_A_ROUND; number++) {
            memset(body, number, sizeof body);
            const es_bin bytes = es_bytes(body, sizeof body);
            expect(es_registry_send(topics, event, ES_TUPLE(event, number, bytes)) == SUBSCRIBERS);
        }
        for (int i = 0; i < SUBSCRIBERS; i++)
            es_receive
                es_case(ES_TUPLE(done, &total))
                    expect(total == (int64_t)EVENTS_A_ROUND * (EVENTS_A_ROUND - 1));
    }
    return since(start_ns, count);
}
