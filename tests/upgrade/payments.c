/* payments.c - a module for test_channels.py. Its server keeps channels, and with -DTILL a conversation. The
 * handles are `void *`, so that only the runtime can notice a changed type. */
#include <stdio.h>
#include "payment.h"
#ifdef TILL
#include "till.h"
#endif

ES_ATOMS(put, get, choose, object, echo, echo_by_alt, number, pay, paid);

#ifdef ALIAS
typedef payment alias;
alias *uses_alias;
#endif

typedef struct {
    void *values, *objects, *numbers, *to_echo, *from_echo, *client, *server;
#ifdef TYPED
    es_chan(TYPED) typed;
#endif
} state;

#define PAYMENTS(handle) ((es_chan(payment))(handle))

static payment payment_make(void)
{
    payment p = {.cents = (__typeof__(p.cents))250, .account = 7};
    FEE(&p) = 3;
    return p;
}

static payment *payment_new(void)
{
    payment *p = es_new(payment);
    *p = payment_make();
    return p;
}

static es_answer payment_reply(payment *p)
{
    char text[100];
    snprintf(text, sizeof text, "%d for %d, fee %d", (int)p->cents, (int)p->account, (int)FEE(p));
    return es_reply((const char *)text);
}

static state ends;

/* A plain process, which stays in its version. */
static void add_a_cent(void)
{
    for (payment p; es_chan_recv(PAYMENTS(ends.to_echo), &p) == ES_OK;) {
        p.cents++;
        es_chan_send(PAYMENTS(ends.from_echo), p);
    }
}

static es_answer init(state *self, es_term args)
{
    self->values = es_chan_new(payment, 4);
    self->objects = es_chan_new(payment *, 4);
    self->numbers = es_chan_new(plain, 4);
    es_chan_send((es_chan(plain))self->numbers, 1);
    self->to_echo = es_chan_new(payment, 0);
    self->from_echo = es_chan_new(struct payment, 0);
#ifndef TILL
    ends = *self;
    es_spawn(add_a_cent);
#endif
    return es_ok();
}

static es_answer call(state *self, es_term request, es_from from)
{
    payment p = payment_make(), *got = &p;
    if (es_is(request, put)) {
        es_chan_send(PAYMENTS(self->values), p);
        es_free(es_chan_give(self->objects, payment_new()));
    } else if (es_is(request, get)) {
        es_chan_recv(PAYMENTS(self->values), &p);
    } else if (es_is(request, object)) {
        es_chan_recv((es_chan(payment *))self->objects, &got);
    } else if (es_is(request, choose)) {
        es_alt {
            es_alt_recv((es_chan(payment *))self->objects, &got)
            {
            }
        }
    } else if (es_is(request, number)) {
        es_chan_recv((es_chan(plain))self->numbers, &(plain){0});
    } else if (es_is(request, echo)) {
        es_chan_send(PAYMENTS(self->to_echo), p);
        es_chan_recv(PAYMENTS(self->from_echo), &p);
    } else if (es_is(request, echo_by_alt)) {
        for (int i = 0; i < 2; i++)
            es_alt {
                es_alt_send(PAYMENTS(self->to_echo), &p)
                {
                }
                es_alt_recv(PAYMENTS(self->from_echo), &p)
                {
                }
            }
    }
#ifdef TILL
    if (es_is(request, pay)) {
        till_client_Open *client = self->client;
        till_server_Open *server = self->server;
        if (!client)
            till_new(&client, &server);
        self->client = till_client_Open_send_Pay(client, 1, 2, payment_new());
        self->server = server;
    } else if (es_is(request, paid)) {
        till_server_Open_RECV((till_server_Open *)self->server, m)
            ES_ON(Pay, next)
                got = m.Pay.slip, self->server = till_server_Asked_send_Paid(next);
            ES_ON(PEER_GONE)
                es_exit(paid);
        ES_ON_END
        till_client_Asked_RECV((till_client_Asked *)self->client, answer)
            ES_ON(Paid, next)
                self->client = next;
            ES_ON(PEER_GONE)
                es_exit(paid);
        ES_ON_END
    }
#endif
    return payment_reply(got);
}

ES_SERVER(cashier, state, .init = init, .call = call);
ES_SUPERVISOR(root, .intensity = 9, .period_s = 5, ES_CHILDREN({.id = "s", ES_START(cashier, .name = "s")}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
