/* crowd.c - many processes that all talk: a tree of them, and all to all. */
#include "bench.h"

ES_ATOMS(sum, begin, ping, pong, ready, stop, done);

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
