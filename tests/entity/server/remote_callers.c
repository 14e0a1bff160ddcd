/* remote_callers.c - as callers.c, for a service and for entities on other nodes. Machine 0 is a client. */
#include "../shard/machines.h"
#include "ending.h"
#include "leftovers.h"

ES_ATOMS(work, crash);

enum { SHORT_MS = 300, WORK_MS = 500, SETTLE_MS = 15000 };

static es_answer worker_call(int *count, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, crash))
        es_exit(ES_TUPLE(es_am_shutdown, crash));
    es_sleep(WORK_MS);
    ++*count;
    return es_reply(ES_TUPLE(*count));
}
ES_SERVER(worker, int, .call = worker_call);
ES_ENTITIES(workers, .server = &worker, .shards = 1, .settings = "bank");
ES_SERVICE(office, ES_START(worker), .settings = "bank");

static es_term name;

static void calls_patiently(void)
{
    EXPECT_INT(es_try_ask(name, work, PATIENCE_MS, ES_ANY), ES_OK);
}

static void gives_up(void)
{
    EXPECT_INT(es_try_ask(name, work, SHORT_MS, ES_ANY), ES_ETIMEOUT);
    calls_patiently();
}

static void ends_the_entity(void)
{
    EXPECT_INT(es_try_ask(name, crash, PATIENCE_MS, ES_ANY), ES_ECLOSED);
}

/* No node has a lease yet when the three callers begin. */
static void callers_meet_at(es_term new_name)
{
    es_ref first, second;
    name = es_keep(new_name);
    on_all_listed(starts);
    starts();
    EXPECT_INT(es_monitor_node(node_of(1), true), ES_OK); /* connects: a client needs the global name */
    es_spawn_monitor(&first, calls_patiently);
    es_spawn_monitor(&second, calls_patiently);
    EXPECT_INT(es_try_ask(name, work, SHORT_MS, ES_ANY), ES_EBUSY);
    EXPECT_DOWN(first, "normal");
    EXPECT_DOWN(second, "normal");
    EXPECT_INT(es_try_ask(name, work, PATIENCE_MS, ES_TUPLE(3)), ES_OK);
    es_sleep(SETTLE_MS);
}

static void calls_an_entity(void)
{
    callers_meet_at(ES_ENTITY("workers", 1));
    EXPECT_LEAVES_NOTHING(gives_up);
    EXPECT_LEAVES_NOTHING(ends_the_entity);
}

TEST(callers_of_an_entity_keep_their_own_timeouts_and_leave_nothing)
{
    tested = &workers;
    play_on_simulated_machines(calls_an_entity);
}

static void calls_a_service(void)
{
    callers_meet_at(ES_SERVICE_NAME("office"));
    EXPECT_LEAVES_NOTHING(gives_up);
}

TEST(callers_of_a_service_keep_their_own_timeouts_and_leave_nothing)
{
    tested = &office;
    play_on_simulated_machines(calls_a_service);
}
