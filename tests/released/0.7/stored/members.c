/* members.c - `members leave DATABASE`, and then `members die DATABASE`, have made members.sql with 0.7.0.
 * `members read DATABASE` is one more member on that database.
 *
 * Each run adds 1 to the same counters. The first member has left its seats. The second still has its seats
 * and all shards. */
#include <engset.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

ES_ATOMS(database, add);

enum { KEYS = 4 };

typedef struct {
    int64_t count;
} counter;
ES_STRUCT(counter, count);

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    (void)request, (void)from;
    return es_reply(++self->count);
}

ES_SERVER(counter_server, counter, .call = counter_call, .state = ES_STATE(counter));
ES_ENTITIES(counters, .server = &counter_server, .stored_version = 1, .shards = KEYS, .settings = "shop");
ES_SERVICE(single, ES_START(counter_server), .settings = "shop");
ES_SUPERVISOR(root, ES_CHILDREN({.id = "counters", ES_START(counters)}, {.id = "single", ES_START(single)}));
ES_APPLICATION(shop, .supervisor = &root, .env = "#{nodes => elastic, lease_ms => 2000}");

static int64_t add_one(es_term server)
{
    int64_t count;
    while (es_try_ask(server, add, ES_INFINITY, &count) != ES_OK)
        es_sleep(20);
    return count;
}

ES_MAIN(args)
{
    es_must(es_application_load("shop"));
    es_must(es_application_set_env("shop", database, args.values[2]));
    es_must(es_application_start("shop", ES_START_TEMPORARY, ES_INFINITY, NULL));
    for (int key = 0; key < KEYS; key++)
        printf("%lld ", (long long)add_one(ES_ENTITY("counters", key)));
    printf("%lld\n", (long long)add_one(ES_SERVICE_NAME("single")));
    fflush(stdout);
    if (strcmp(args.values[1], "die") == 0)
        _Exit(0);
    es_must(es_application_stop("shop", ES_INFINITY));
}
