/* migration.c - the first use of a feature in a cluster, while a listed node cannot take part. Machine 0 is a
 * client. */
#include <engset/entity.h>
#include "../shard/machines.h"
#include "ending.h"
#include "cluster/store/choose.h"
#include "cluster/store/origin.h"

ES_ATOMS(set_alarm, post, forget, get, not_done);

enum { SHARDS = 4, LEASE_MS = 2000, RING_MS = 1000 };

typedef struct {
    int64_t count; /* of alarms and posted messages */
} counter;
ES_STRUCT(counter, count);

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    es_err error;
    (void)from;
    if (es_is(request, set_alarm))
        error = es_entity_set_alarm(es_wall_ms() + RING_MS);
    else if (es_is(request, post))
        error = es_entity_post(ES_ENTITY("counters", 1), 0);
    else if (es_is(request, forget))
        error = es_entity_delete();
    else
        return es_reply(self->count);
    return es_reply(ES_TUPLE((int)error, es_last_detail()));
}

static es_answer counter_add(counter *self, es_term message)
{
    (void)message;
    self->count++;
    return es_ok();
}

static es_store store;

ES_SERVER(counter_server, counter, .call = counter_call, .cast = counter_add, .info = counter_add,
          .state = ES_STATE(counter));
ES_ENTITIES(counters, .server = &counter_server, .stored_version = 1, .shards = SHARDS, .lease_ms = LEASE_MS,
            .settings = "bank", .store = &store);

static void starts_with_features(void)
{
    store = *esi_simulated_store;
    service = es_start(&counters, 0);
}

static void starts_without_features(void)
{
    store = *esi_simulated_store;
    store.migrate = NULL;
    store.list_due = NULL;
    service = es_start(&counters, 0);
}

/* The host of 0.3.0 gives this answer to a request that it does not know. */
static void old_host_main(void)
{
    for (es_term from;;) {
        es_receive
            es_case_call(from, ES_ANY)
                es_reply_to(from, ES_TUPLE(not_done, "the request must be {call, Key, Request, Timeout}"));
    }
}

static void starts_old_host(void)
{
    service = es_spawn_opt(ES_WITH(.name = "service/counters/host"), old_host_main);
}

static void ends_old_host(void)
{
    es_send_exit(service, es_am_kill);
}

static void begin_without_third(void)
{
    on(1, starts_with_features);
    on(2, starts_with_features);
    starts_with_features();
}

/* Returns the result of the feature. */
static int try_feature(int key, es_atom feature, char detail[ESI_DETAIL_BYTES])
{
    es_bin text = es_bytes("", 0);
    int error = ES_EPROTO;
    const es_term reply = es_call(ES_ENTITY("counters", key), feature, PATIENCE_MS);
    EXPECT(es_match(reply, ES_TUPLE(&error, &text)));
    snprintf(detail, ESI_DETAIL_BYTES, "%.*s", (int)text.size, (const char *)text.data);
    return error;
}

static void expect_refusal(int key, es_atom feature, const char *name, const char *cause)
{
    char detail[ESI_DETAIL_BYTES];
    EXPECT_INT(try_feature(key, feature, detail), ES_EBUSY);
    EXPECT_IN(detail, name);
    EXPECT_IN(detail, cause);
}

static void expect_refusals(int key, const char *cause)
{
    expect_refusal(key, set_alarm, "es_entity_set_alarm()", cause);
    expect_refusal(key, post, "es_entity_post()", cause);
    expect_refusal(key, forget, "es_entity_delete()", cause);
}

static bool count_is(int key, int count)
{
    return es_try_ask(ES_ENTITY("counters", key), get, PATIENCE_MS, count) == ES_OK;
}

static void expect_features(void)
{
    char detail[ESI_DETAIL_BYTES];
    EXPECT_INT(try_feature(1, set_alarm, detail), ES_OK);
    EXPECT_INT(try_feature(2, post, detail), ES_OK);
    EVENTUALLY(count_is(1, 2));
    EXPECT_INT(try_feature(1, forget, detail), ES_OK);
    EXPECT(count_is(1, 0));
}

SIMULATED_CLUSTER_STORY(the_features_are_refused_by_name_while_a_listed_node_is_down)
{
    begin_without_third();
    on(3, leaves);
    expect_refusals(1, "n3@10.0.0.4 does not answer");
    on(3, joins);
    on(3, starts_with_features);
    expect_features();
}

static es_err open_as_new(const char *address, const char *name, int32_t shards, int64_t deadline_ns,
                          void **out)
{
    const es_err error = es_store_check_id(address, esi_store_id_mark_new(7), "a new store");
    return error == ES_OK ? esi_simulated_store->open(address, name, shards, deadline_ns, out) : error;
}

static void starts_with_new_store(void)
{
    store = *esi_simulated_store;
    store.open = open_as_new;
    service = es_start(&counters, 0);
}

SIMULATED_CLUSTER_STORY(a_new_store_has_the_features_before_each_listed_node_has_run)
{
    on(3, leaves);
    on(1, starts_with_new_store);
    on(2, starts_with_new_store);
    starts_with_new_store();
    expect_features();
    on(3, joins);
    on(3, starts_with_new_store);
    on(1, stops_and_leaves);
    expect_features();
}

SIMULATED_CLUSTER_STORY(a_new_store_is_not_migrated_while_an_older_node_runs)
{
    on(3, starts_old_host);
    on(1, starts_with_new_store);
    on(2, starts_with_new_store);
    starts_with_new_store();
    expect_refusals(1, "n3@10.0.0.4 is older");
}

ES_ENTITIES(defaults, .server = &counter_server, .stored_version = 1, .shards = SHARDS, .lease_ms = LEASE_MS,
            .settings = "bank");

static void starts_with_default_store(void)
{
    service = es_start(&defaults, 0);
}

SIMULATED_CLUSTER_STORY(the_store_of_a_simulated_world_is_new)
{
    on(3, leaves);
    on(1, starts_with_default_store);
    on(2, starts_with_default_store);
    starts_with_default_store();
    const es_term reply = es_call(ES_ENTITY("defaults", 1), set_alarm, PATIENCE_MS);
    EXPECT_EQUAL(es_tuple_get(reply, 0), (int)ES_OK);
}

SIMULATED_CLUSTER_STORY(the_features_are_refused_by_name_while_a_listed_node_is_older)
{
    begin_without_third();
    on(3, starts_old_host);
    expect_refusals(1, "n3@10.0.0.4 is older");
    on(3, ends_old_host);
    on(3, starts_with_features);
    expect_features();
}

/* That node would load a row without its alarm. */
SIMULATED_CLUSTER_STORY(the_features_are_refused_while_the_store_of_a_listed_node_lacks_them)
{
    enum { KEYS = 8 };
    char detail[ESI_DETAIL_BYTES];
    begin_without_third();
    on(3, starts_without_features);
    for (int key = 0; key < KEYS; key++) {
        EXPECT(try_feature(key, set_alarm, detail) != ES_OK);
        EXPECT_IN(detail, ".store");
    }
    on(3, stops);
    on(3, starts_with_features);
    expect_features();
}

SIMULATED_CLUSTER_STORY(a_migrated_service_has_the_features_while_a_listed_node_is_down)
{
    begin_without_third();
    on(3, starts_with_features);
    expect_features();
    on(3, stops_and_leaves);
    on(1, stops);
    on(1, starts_with_features);
    expect_features();
}
