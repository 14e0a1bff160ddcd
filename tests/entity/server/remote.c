/* remote.c - requests from other nodes. Machine 0 is a client. */
#include "../shard/machines.h"
#include <engset/entity.h>

ES_ATOMS(get, slow, hang);
ES_ATOM(host, "service/counters/host");

enum { KEYS = 12, CASTS = 50 };

typedef struct {
    int64_t count;
} counter;

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, slow))
        es_sleep(5);
    else if (!es_is(request, get))
        self->count++;
    return es_reply(self->count);
}

/* Counts only the number that is next. */
static es_answer counter_cast(counter *self, es_term message)
{
    if (es_is(message, hang))
        es_sleep(3000);
    self->count += es_match(message, self->count);
    return es_noreply();
}
ES_SERVER(counter_server, counter, .call = counter_call, .cast = counter_cast);
ES_ENTITIES(counters, .server = &counter_server, .shards = 6, .settings = "bank", .lease_ms = 2000);

static void cluster_start(void)
{
    on_all_listed(starts);
    es_sleep(15000); /* of simulated time: the shards are spread */
    starts();
}

SIMULATED_CLUSTER_STORY(casts_keep_their_order_and_each_node_routes)
{
    cluster_start();
    for (int i = 0; i < CASTS; i++) {
        for (int key = 0; key < KEYS; key++)
            EXPECT_INT(es_cast(ES_ENTITY("counters", key), i), ES_OK);
        es_sleep(i % 4);
    }
    for (int key = 0; key < KEYS; key++) {
        EXPECT_INT(es_try_ask(ES_ENTITY("counters", key), get, PATIENCE_MS, CASTS), ES_OK);
        for (int machine = 1; machine < MACHINES; machine++)
            EXPECT_INT(es_try_ask(ES_AT(host, node_of(machine)), ES_TUPLE(es_am_call, key, get, PATIENCE_MS),
                                  PATIENCE_MS, ES_TUPLE(es_am_ok, CASTS)),
                       ES_OK);
    }
}

SIMULATED_CLUSTER_STORY(a_remote_request_that_was_not_done_never_runs)
{
    cluster_start();
    es_cast(ES_ENTITY("counters", 1), hang);
    EXPECT_INT(es_try_ask(ES_ENTITY("counters", 1), es_am_add, 1500, ES_ANY), ES_EBUSY);
    EXPECT_INT(es_try_ask(ES_ENTITY("counters", 1), get, PATIENCE_MS, 0), ES_OK);
}

static void caller_main(es_term key)
{
    while (!there_is(es_am_stop))
        EXPECT_INT(es_try_ask(ES_ENTITY("counters", key), slow, PATIENCE_MS, ES_ANY), ES_OK);
}

SIMULATED_CLUSTER_STORY(a_node_that_stops_fails_no_call_under_way)
{
    es_pid callers[2 * KEYS];
    cluster_start();
    es_trap_exit(true);
    for (int i = 0; i < 2 * KEYS; i++)
        callers[i] = es_spawn_link(caller_main, i % KEYS);
    es_sleep(300);
    on(2, stops_and_leaves);
    for (int i = 0; i < 2 * KEYS; i++) {
        es_send(callers[i], es_am_stop);
        EXPECT(got_exit(callers[i], es_am_normal));
    }
}

int main(void)
{
    tested = &counters;
    return run_all_tests(NULL, NULL);
}
