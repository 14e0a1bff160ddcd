/* order.c - an order: one entity for each id.
 *
 * An entity is a server that starts when it is called, and stops when it is idle. Its callbacks run one at a
 * time, so the state needs no lock. After each callback Engset commits the state and the alarm together, and
 * only then sends the reply. */
#include "orders.h"

ES_ATOM(alarm_message, "alarm");

/* The time between webhook attempts doubles from 5 s to about 10 minutes. */
enum { RETRY_FIRST_MS = 5000, RETRY_DOUBLINGS_MAX = 7 };

static es_answer order_reply(const order *self)
{
    return es_reply(ES_TUPLE(ok, self->item, self->cents, self->is_paid, self->is_notified));
}

/* A client that received no response may repeat its request, so an identical order is not a conflict. */
static es_answer order_place(order *self, es_bin item, int64_t cents)
{
    if (self->cents == 0) {
        snprintf(self->item, sizeof self->item, "%.*s", (int)item.size, (const char *)item.data);
        self->cents = cents;
    }
    if (!es_equal(es_lend(ES_T(item)), es_lend(ES_T(self->item))) || cents != self->cents)
        return es_reply(conflict);
    return order_reply(self);
}

/* A webhook from here could announce a payment whose commit then fails. The alarm fires only after the commit,
 * on whichever node has the order then. */
static es_answer order_pay(order *self)
{
    if (!self->is_paid)
        es_must(es_entity_set_alarm(es_wall_ms()));
    self->is_paid = true;
    return order_reply(self);
}

static es_answer order_call(order *self, es_term request, es_from from)
{
    es_bin item;
    int64_t cents;
    if (es_match(request, ES_TUPLE(place, &item, &cents)))
        return order_place(self, item, cents);
    if (self->cents == 0)
        return es_reply(not_found); /* the state is unchanged, so no row is written */
    if (es_match(request, pay))
        return order_pay(self);
    if (es_match(request, get))
        return order_reply(self);
    return es_unknown(request);
}

/* Each attempt sets the alarm for the next, and only a confirmation clears it. So the webhook survives any
 * failure, and may arrive more than once. */
static es_answer order_info(order *self, es_term message)
{
    if (!es_match(message, alarm_message))
        return es_unknown(message);
    const int64_t doublings =
        self->attempt_count < RETRY_DOUBLINGS_MAX ? self->attempt_count : RETRY_DOUBLINGS_MAX;
    es_must(es_entity_set_alarm(es_wall_ms() + (RETRY_FIRST_MS << doublings)));
    self->attempt_count++;
    webhook_start(es_entity_key(), self);
    return es_ok();
}

static es_answer order_cast(order *self, es_term message)
{
    if (!es_match(message, notified))
        return es_unknown(message);
    es_must(es_entity_set_alarm(0));
    self->is_notified = true;
    return es_ok();
}

ES_SERVER(order_server, order, .call = order_call, .info = order_info, .cast = order_cast,
          .state = ES_STATE(order));

/* .settings names the application that has `database`, `nodes` and `lease_ms`. */
ES_ENTITIES(orders, .server = &order_server, .stored_version = 1, .settings = "my_app");
