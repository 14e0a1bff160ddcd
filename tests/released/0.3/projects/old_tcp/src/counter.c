/* counter.c - the server of counter.h. Its callbacks run one after the other, so the state needs no lock. */
#include "counter.h"

typedef struct {
    int64_t total, limit;
} counter_state;

static es_answer counter_init(counter_state *self, es_term args)
{
    self->limit = es_setting_int("old_tcp", "limit", 1, 1000000000);
    return es_ok();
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

ES_SERVER(counter_server, counter_state, .init = counter_init, .call = counter_call);
