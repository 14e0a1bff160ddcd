/* channel.c - the ticket office of mailbox.c with channels. A seat is a value: who receives one has reserved it.
 * The office offers seats only while some are free, and ends when all are sold: that closes the channel. */
#include <engset.h>
#include <stdio.h>

enum { SEATS = 3, CUSTOMERS = 5 };

typedef struct {
    es_chan_out(int) seats;
    es_chan_in(int) bought, cancelled;
} counter;

static void office(counter *c)
{
    int unsold[SEATS] = {1, 2, 3}, count = SEATS, seat;
    for (int sold = 0; sold < SEATS;)
        es_alt {
            es_alt_send_if(count > 0, c->seats, &unsold[count - (count > 0)]) count--;
            es_alt_recv(c->bought, &seat) sold++;
            es_alt_recv(c->cancelled, &seat) unsold[count++] = seat;
        }
}

typedef struct {
    es_chan_in(int) seats;
    es_chan_out(int) decision;
} customer;

static void buys_or_not(customer *self)
{
    int seat;
    if (es_chan_recv(self->seats, &seat) == ES_OK)
        es_chan_send(self->decision, seat);
}

ES_MAIN(args)
{
    es_chan(int) seats = es_chan_new(int, 0), bought = es_chan_new(int, 0), cancelled = es_chan_new(int, 0);
    counter c = {es_out(seats), es_in(bought), es_in(cancelled)};
    int seat;
    (void)args;
    es_chan_share(es_in(seats));
    es_chan_share(es_out(bought));
    es_chan_share(es_out(cancelled));
    es_par {
        es_branch(office, ES_WITH_ENDS(&c, seats, bought, cancelled));
        for (int i = 0; i < CUSTOMERS; i++) {
            customer next = {es_in(seats), es_out(i % 2 ? cancelled : bought)};
            es_branch(buys_or_not, ES_WITH_ENDS(&next, seats, decision));
        }
    }
    printf("%s\n", es_chan_recv(seats, &seat) == ES_ECLOSED ? "all seats are sold" : "a seat is left");
}

/* Prints: all seats are sold */
