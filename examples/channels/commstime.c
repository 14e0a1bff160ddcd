/* commstime.c - a ring of processes that counts: each number costs four rendezvous. It is the usual benchmark of
 * occam.
 *
 *     prefix ---> delta ---> main
 *        ^          |
 *        '-- successor
 *
 * When main has enough, it ends. That closes its channel, delta ends, and then the others. */
#include <engset.h>
#include <stdio.h>

enum { LAST = 100000 };

typedef struct {
    es_chan_in(int) in;
    es_chan_out(int) out, copy;
} stage;

static void prefix(stage *self)
{
    int number = 0;
    do
        es_chan_send(self->out, number);
    while (es_chan_recv(self->in, &number) == ES_OK);
}

static void delta(stage *self)
{
    int number;
    while (es_chan_recv(self->in, &number) == ES_OK && es_chan_send(self->copy, number) == ES_OK)
        es_chan_send(self->out, number);
}

static void successor(stage *self)
{
    int number;
    while (es_chan_recv(self->in, &number) == ES_OK)
        es_chan_send(self->out, number + 1);
}

ES_MAIN(args)
{
    es_chan(int) to_delta = es_chan_new(int, 0), to_successor = es_chan_new(int, 0);
    es_chan(int) to_prefix = es_chan_new(int, 0), to_main = es_chan_new(int, 0);
    stage ring[] = {{es_in(to_prefix), es_out(to_delta), NULL},
                    {es_in(to_delta), es_out(to_successor), es_out(to_main)},
                    {es_in(to_successor), es_out(to_prefix), NULL}};
    int number = 0;
    (void)args;
    es_spawn(prefix, ES_WITH_ENDS(&ring[0], in, out));
    es_spawn(delta, ES_WITH_ENDS(&ring[1], in, out, copy));
    es_spawn(successor, ES_WITH_ENDS(&ring[2], in, out));
    int64_t start_ns = es_now_ns();
    while (number < LAST && es_chan_recv(to_main, &number) == ES_OK) {
    }
    fprintf(stderr, "%d ns for each number\n", (int)((es_now_ns() - start_ns) / LAST));
    printf("%d\n", number);
}

/* Prints: 100000 */
