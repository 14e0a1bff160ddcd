/* micro.c - Savina's micro-benchmarks: what does a message cost when the processes do nothing else? */
#include "savina.h"

ES_ATOMS(ping, pong, stop, increment, total, meet, change);

/* --------------------------------------------------------------- Ping Pong */

static void ponger(void)
{
    es_pid from;
    for (int64_t pings = 0;; pings++)
        es_receive {
            es_case(ES_TUPLE(ping, &from))
                es_send(from, pong);
            es_case(ES_TUPLE(total, &from)) {
                es_send(from, pings);
                return;
            }
        }
}

static void pingpong_run(int64_t pings)
{
    const es_pid other = es_spawn(ponger);
    for (int64_t i = 0; i < pings; i++) {
        es_send(other, ES_TUPLE(ping, es_self()));
        es_receive
            es_case(pong) {
            }
    }
    es_send(other, ES_TUPLE(total, es_self()));
    expect(receive_integer() == pings);
}

double savina_pingpong(int64_t count)
{
    return repeat(pingpong_run, 40000, count);
}

/* ------------------------------------------------------------- Thread Ring */

enum { MEMBERS = 100 };

/* The token counts down. From 0 on it goes round once more, and ends each member. */
static void member(es_term argument)
{
    es_pid parent, next = ES_NO_PID;
    int64_t token, hops = 0;
    expect(es_match(argument, &parent));
    es_receive
        es_case(&next) {
        }
    for (; (token = receive_integer()) > 0; hops++)
        es_send(next, token - 1);
    es_send(next, 0);
    es_send(parent, hops);
}

static void ring_run(int64_t hops)
{
    es_pid members[MEMBERS];
    for (int i = 0; i < MEMBERS; i++)
        members[i] = es_spawn(member, es_self());
    for (int i = 0; i < MEMBERS; i++)
        es_send(members[i], members[(i + 1) % MEMBERS]);
    es_send(members[0], hops);
    expect(receive_sum(MEMBERS) == hops);
}

double savina_ring(int64_t count)
{
    return repeat(ring_run, 100000, count);
}

/* ---------------------------------------------------------- Counting Actor */

static void counter(void)
{
    es_pid from;
    for (int64_t count = 0;;)
        es_receive {
            es_case(increment)
                count++;
            es_case(ES_TUPLE(total, &from)) {
                es_send(from, count);
                return;
            }
        }
}

static void count_run(int64_t messages)
{
    const es_pid other = es_spawn(counter);
    for (int64_t i = 0; i < messages; i++)
        es_send(other, increment);
    es_send(other, ES_TUPLE(total, es_self()));
    expect(receive_integer() == messages);
}

double savina_count(int64_t count)
{
    return repeat(count_run, 1000000, count);
}

/* --------------------------------------------------------------- Chameneos */

enum { CREATURES = 100 };

static void creature(es_term argument)
{
    es_pid mall, partner;
    int64_t colour, other;
    expect(es_match(argument, ES_TUPLE(&mall, &colour)));
    for (int64_t meetings = 0;; meetings++) {
        es_send(mall, ES_TUPLE(meet, es_self(), colour));
        es_receive {
            es_case(ES_TUPLE(meet, &partner, &other)) {
                colour = colour == other ? colour : 3 - colour - other;
                es_send(partner, ES_TUPLE(change, colour));
            }
            es_case(ES_TUPLE(change, &colour)) {
            }
            es_case(stop) {
                es_send(mall, meetings);
                return;
            }
        }
    }
}

static void chameneos_run(int64_t meetings)
{
    es_pid first = ES_NO_PID, second;
    int64_t colour;
    for (int i = 0; i < CREATURES; i++)
        es_spawn(creature, ES_TUPLE(es_self(), i % 3));
    for (int64_t i = 0; i < meetings; i++) {
        es_receive
            es_case(ES_TUPLE(meet, &first, ES_ANY)) {
            }
        es_receive
            es_case(ES_TUPLE(meet, &second, &colour))
                es_send(first, ES_TUPLE(meet, second, colour));
    }
    for (int i = 0; i < CREATURES; i++)
        es_receive
            es_case(ES_TUPLE(meet, &first, ES_ANY))
                es_send(first, stop);
    expect(receive_sum(CREATURES) == 2 * meetings);
}

double savina_chameneos(int64_t count)
{
    return repeat(chameneos_run, 200000, count);
}
