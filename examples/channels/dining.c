/* dining.c - five philosophers at a round table, with a fork between two neighbours. Each needs both forks to eat.
 *
 * A fork is a process: a neighbour takes it by sending on its channel, and sends once more to put it down. With
 * the argument `left` all philosophers take their left fork first. Then they may all hold one fork and wait for
 * the other for ever. Simulated worlds find this, and say who waits for whom:
 *
 *     engset test ./dining left
 *
 * Without the argument the last philosopher takes the right fork first, and no cycle of waits can form. */
#include <engset.h>
#include <stdio.h>
#include <string.h>

enum { SEATS = 5, MEALS = 20 };

typedef struct {
    int seat;
    es_chan_in(int) one, other; /* from the two philosophers beside it */
} fork_ends;

typedef struct {
    int seat;
    es_chan_out(int) first, second; /* to the two forks */
} philosopher_ends;

static void fork_main(fork_ends *self)
{
    int unused;
    es_chan_in(int) one = self->one, other = self->other;
    bool is_open[2] = {true, true};
    es_label("fork %d", self->seat);
    while (is_open[0] || is_open[1])
        es_alt {
            es_alt_recv_if(is_open[0], one, &unused) is_open[0] = es_chan_recv(one, &unused) == ES_OK;
            es_alt_recv_if(is_open[1], other, &unused) is_open[1] = es_chan_recv(other, &unused) == ES_OK;
        }
}

static void philosopher(philosopher_ends *self)
{
    es_label("philosopher %d", self->seat);
    for (int meal = 0; meal < MEALS; meal++) {
        es_yield(); /* thinks */
        es_chan_send(self->first, 0);
        es_chan_send(self->second, 0);
        es_chan_send(self->second, 0);
        es_chan_send(self->first, 0);
    }
}

ES_MAIN(args)
{
    es_chan(int) left[SEATS], right[SEATS];
    const bool all_begin_left = args.count > 1 && strcmp(args.values[1], "left") == 0;
    for (int i = 0; i < SEATS; i++) {
        left[i] = es_chan_new(int, 0);
        right[i] = es_chan_new(int, 0);
    }
    es_par {
        for (int i = 0; i < SEATS; i++) {
            fork_ends f = {i, es_in(left[i]), es_in(right[(i + SEATS - 1) % SEATS])};
            philosopher_ends p = {i, es_out(left[i]), es_out(right[i])};
            if (i == SEATS - 1 && !all_begin_left)
                p = (philosopher_ends){i, p.second, p.first};
            es_branch(fork_main, ES_WITH_ENDS(&f, one, other));
            es_branch(philosopher, ES_WITH_ENDS(&p, first, second));
        }
    }
    printf("all have eaten %d times\n", MEALS);
}

/* Prints: all have eaten 20 times */
