/* counter_2.c - version 2: the total has 64 bits, and the counter also counts its requests. */
#include <engset.h>

ES_ATOMS(add);

typedef struct {
    int64_t total, requests;
} counter;

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    int amount;
    (void)from;
    if (!es_match(request, ES_TUPLE(add, &amount)))
        return es_unknown(request);
    self->requests++;
    return es_reply(self->total += amount);
}
ES_SERVER(counter_server, counter, .call = counter_call);

typedef struct {
    int total;
} counter_v1;

static es_err from_v1(counter *new, const counter_v1 *old, es_term extra)
{
    (void)extra;
    new->total = old->total;
    return ES_OK;
}
ES_CONVERT(counter_server, "1", counter_v1, from_v1);

static es_err to_v1(counter_v1 *old, const counter *now, es_term extra)
{
    (void)extra;
    old->total = (int)now->total;
    return old->total == now->total ? ES_OK : ES_ERANGE;
}
ES_CONVERT_BACK(counter_server, "1", counter_v1, to_v1);

#include "client.h"

ES_APPLICATION(counter, .version = "2", .supervisor = &root);
