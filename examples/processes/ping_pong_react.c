/* ping_pong_react.c - ping_pong.c with es_react(), the counterpart of Scala's `react`.
 *
 * A process that reacts has no stack while it waits. es_react() never returns, so the process keeps its
 * variables in a state, and the handler takes the place of the loop's body. */
#include <engset.h>
#include <stdio.h>

ES_ATOMS(ping, pong, stop);

enum { ROUNDS = 100000, ROUNDS_PER_LINE = 1000 };

typedef struct {
    int count;
    es_pid partner;
} player;
ES_STRUCT(player, count, partner);

static es_next ponger_react(void *state, es_term message)
{
    player *self = state;
    if (!es_match(message, ES_TUPLE(ping, &self->partner))) {
        printf("Pong: stop\n");
        return ES_STOP;
    }
    if (self->count % ROUNDS_PER_LINE == 0)
        printf("Pong: ping %d\n", self->count);
    self->count++;
    es_send(self->partner, pong);
    return ES_CONTINUE;
}

static void ponger(void)
{
    es_react(ponger_react, es_new(player));
}

static es_next pinger_react(void *state, es_term message)
{
    player *self = state;
    if (!es_is(message, pong))
        es_exit(es_am_badarg);
    self->count++;
    if (self->count % ROUNDS_PER_LINE == 0)
        printf("Ping: pong\n");
    if (self->count < ROUNDS) {
        es_send(self->partner, ES_TUPLE(ping, es_self()));
        return ES_CONTINUE;
    }
    printf("Ping: stop\n");
    es_send(self->partner, stop);
    return ES_STOP;
}

static void pinger(es_term partner)
{
    player *self = es_new(player);
    if (!es_get_pid(partner, &self->partner))
        es_exit(es_am_badarg);
    es_send(self->partner, ES_TUPLE(ping, es_self()));
    es_react(pinger_react, self);
}

/* The ponger exits last. */
ES_MAIN(args)
{
    es_ref monitor;
    es_spawn(pinger, es_spawn_monitor(&monitor, ponger));
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
    }
}

/* Prints 202 lines:
 *   Pong: ping 0
 *   Ping: pong
 *   Pong: ping 1000
 *   Ping: pong
 *   ...
 *   Pong: ping 99000
 *   Ping: pong
 *   Ping: stop
 *   Pong: stop
 */
