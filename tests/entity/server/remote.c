/* remote.c - requests from other nodes. Machine 0 is a client. */
#include "../shard/machines.h"
#include <engset/entity.h>

ES_ATOMS(get, slow, hang);
ES_ATOM(host, "service/counters/host");

enum { KEYS = 12, CASTS = 50, SUSPENDED_MS = 3000 };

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

/* ---- calls that pass no common process ---- */

static void suspender_main(void)
{
    EXPECT_INT(es_suspend(es_whereis(host)), ES_OK);
    es_sleep(SUSPENDED_MS); /* its end resumes the host */
}

static void suspends_its_host(void)
{
    es_spawn(suspender_main);
    es_sleep(1);
}

/* The answers about the shard hosts come before those of the calls. */
static void learns_all_routes(void)
{
    for (int key = 0; key < 5 * KEYS; key++)
        EXPECT_INT(es_try_ask(ES_ENTITY("counters", -1 - key), get, PATIENCE_MS, 0), ES_OK);
    es_sleep(100);
}

SIMULATED_CLUSTER_STORY(calls_start_entities_while_the_hosts_of_their_nodes_are_suspended)
{
    cluster_start();
    es_cast(ES_ENTITY("counters", -1), 1);
    learns_all_routes();
    on_all_listed(suspends_its_host);
    for (int key = 0; key < KEYS; key++)
        EXPECT_INT(es_try_ask(ES_ENTITY("counters", key), es_am_add, SUSPENDED_MS / 10, 1), ES_OK);
}

static void expects_the_cast(es_term start)
{
    EXPECT_INT(es_try_ask(ES_ENTITY("counters", es_tuple_get(start, 1)), get, PATIENCE_MS, 1), ES_OK);
    es_send(es_tuple_get(start, 0), es_am_done);
}

SIMULATED_CLUSTER_STORY(no_call_overtakes_a_cast_that_waits_at_the_host)
{
    cluster_start();
    learns_all_routes();
    on_all_listed(suspends_its_host);
    EXPECT_INT(es_cast(ES_ENTITY("counters", 1), 0), ES_OK);
    es_spawn_link(expects_the_cast, ES_TUPLE(es_self(), 1));
    expects_the_cast(es_lend(ES_TUPLE(es_self(), 1)));
    EXPECT(got(es_am_done));
    EXPECT(got(es_am_done));
}

static void calls_and_reports(es_term test)
{
    EXPECT_INT(es_try_ask(ES_ENTITY("counters", 1), get, PATIENCE_MS, ES_ANY), ES_OK);
    es_send(test, es_am_done);
}

/* The call of another process passes the fragments of the cast, and so its answer says nothing of that. */
SIMULATED_CLUSTER_STORY(no_call_overtakes_a_long_cast_of_its_caller)
{
    static const char bytes[1 << 20];
    cluster_start();
    learns_all_routes();
    EXPECT_INT(es_cast(ES_ENTITY("counters", 1), es_bytes(bytes, sizeof bytes)), ES_OK);
    es_spawn_link(calls_and_reports, es_self());
    EXPECT(got(es_am_done));
    on_all_listed(suspends_its_host);
    const int64_t begin_ns = es_now_ns();
    EXPECT_INT(es_try_ask(ES_ENTITY("counters", 1), get, PATIENCE_MS, 0), ES_OK);
    const int64_t waited_ms = (es_now_ns() - begin_ns) / 1000000; /* of simulated time */
    EXPECT(waited_ms > SUSPENDED_MS / 2);
}

int main(void)
{
    tested = &counters;
    return run_all_tests(NULL, NULL);
}
