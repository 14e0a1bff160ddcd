/* counter.c - the server of counter.h. Its callbacks run one at a time, so the state needs no lock. */
#include "counter.h"

typedef struct {
    int64_t total, limit;
} counter_state;

static int64_t counter_read_limit(void)
{
    return es_setting_int("my_app", "limit", 1, 1000000000);
}

/* Runs before this version serves anything. An invalid setting fails the start or the upgrade here. */
es_err counter_setup(void)
{
    counter_read_limit();
    return ES_OK;
}

/* Runs once, when the process starts with a zeroed state. An upgrade keeps the state, and does not run it. */
static es_answer counter_init(counter_state *self, es_term args)
{
    return es_ok();
}

/* Runs after init, and after each upgrade, rollback or reload. */
static void counter_configure(counter_state *self)
{
    self->limit = counter_read_limit();
}

static es_answer counter_add(counter_state *self, int64_t amount)
{
    if (amount < 0 || amount > self->limit - self->total)
        return es_reply(ES_TUPLE(es_am_error, out_of_range));
    self->total += amount;
    return es_reply(ES_TUPLE(ok, self->total));
}

static es_answer counter_call(counter_state *self, es_term request, es_from from)
{
    int64_t amount;
    if (es_match(request, ES_TUPLE(add, &amount)))
        return counter_add(self, amount);
    if (es_match(request, get))
        return es_reply(ES_TUPLE(ok, self->total));
    if (es_match(request, hello))
        return es_reply("Hello");
    return es_unknown(request);
}

ES_SERVER(counter_server, counter_state, .init = counter_init, .configure = counter_configure,
          .call = counter_call);
