/* counter_3.c - version 3, a bad one: it writes through a null pointer. The state has the type of version 2, so it
 * needs no conversion. */
#include <engset.h>

ES_ATOMS(add);

typedef struct {
    int64_t total, requests;
} counter;

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    static volatile int64_t *mean; /* the bug: nothing sets it */
    int amount;
    (void)from;
    if (!es_match(request, ES_TUPLE(add, &amount)))
        return es_unknown(request);
    self->total += amount;
    *mean = self->total / ++self->requests;
    return es_reply(self->total);
}
ES_SERVER(counter_server, counter, .call = counter_call);

#include "client.h"

ES_APPLICATION(counter, .version = "3", .supervisor = &root);
