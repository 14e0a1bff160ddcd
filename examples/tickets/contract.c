/* contract.c - the ticket office of mailbox.c, whose conversation with a customer follows tickets.contract.
 *
 * Each customer has a clerk. The clerks share the seats through a channel; the last one who sells closes it. A
 * clerk that forgot to handle Cancel, or a customer who bought before a seat was offered, would not compile. */
#include <engset.h>
#include <stdio.h>
#include "tickets.h"

enum { SEATS = 3, CUSTOMERS = 5 };

static es_chan(uint32_t) seats;
static _Atomic(int) sold;

/* The customer has `seat` until it says what it wants. */
static void hold(tickets_server_Held *s, uint32_t seat)
{
    bool is_sold = false;
    tickets_server_Held_RECV(s, m)
        ES_ON(Buy)
            is_sold = true;
        ES_ON(Cancel)
            is_sold = false;
        ES_ON(PEER_GONE)
            is_sold = false;
    ES_ON_END
    if (!is_sold)
        es_chan_send(seats, seat);
    else if (++sold == SEATS)
        es_chan_close(seats);
}

static void clerk(tickets_server_Open *s)
{
    uint32_t seat;
    tickets_server_Open_RECV(s, m)
        ES_ON(Reserve, asked) {
            if (es_chan_recv(seats, &seat) == ES_OK)
                hold(tickets_server_Asked_send_Seat(asked, seat), seat);
            else
                tickets_server_Asked_send_SoldOut(asked);
        }
        ES_ON(PEER_GONE)
            return;
    ES_ON_END
}

typedef struct {
    tickets_client_Open *office;
    int number;
} customer;

/* Returns whether there was a seat. */
static bool visit(tickets_client_Open *office, bool buys)
{
    tickets_client_Asked *asked = tickets_client_Open_send_Reserve(office);
    tickets_client_Asked_RECV(asked, m)
        ES_ON(Seat, held) {
            if (buys)
                tickets_client_Held_send_Buy(held);
            else
                tickets_client_Held_send_Cancel(held);
            return true;
        }
        ES_ON(SoldOut)
            return false;
        ES_ON(PEER_GONE)
            return false;
    ES_ON_END
}

static void buys_or_not(customer *self)
{
    visit(self->office, self->number % 2 == 0);
}

ES_MAIN(args)
{
    (void)args;
    seats = es_chan_new(uint32_t, SEATS);
    es_chan_share(seats);
    for (uint32_t i = 1; i <= SEATS; i++)
        es_chan_send(seats, i);
    es_par {
        for (int i = 0; i < CUSTOMERS; i++) {
            tickets_server_Open *counter;
            customer next = {.number = i};
            tickets_new(&next.office, &counter);
            es_branch(clerk, counter);
            es_branch(buys_or_not, ES_WITH_ENDS(&next, office));
        }
    }
    tickets_server_Open *counter;
    tickets_client_Open *office;
    tickets_new(&office, &counter);
    es_spawn(clerk, counter);
    printf("%s\n", visit(office, false) ? "a seat is left" : "all seats are sold");
}

/* Prints: all seats are sold */
