/* counter_1.c - a counter, and a client that keeps it busy. Version 1 of a module: docs/tutorial/9-upgrade.md. */
#include <engset.h>

ES_ATOMS(add);

typedef struct {
    int total;
} counter;

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    int amount;
    (void)from;
    if (es_match(request, ES_TUPLE(add, &amount)))
        return es_reply(self->total += amount);
    return es_unknown(request);
}
ES_SERVER(counter_server, counter, .call = counter_call);

#include "client.h"

ES_APPLICATION(counter, .version = "1", .supervisor = &root);
