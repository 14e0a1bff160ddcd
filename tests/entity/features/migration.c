/* migration.c - the first use of a feature in a cluster, while a listed node cannot take part. Machine 0 is a
 * client. */
#include <engset/entity.h>
#include "../shard/machines.h"
#include "ending.h"
#include "cluster/store/choose.h"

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

SIMULATED_CLUSTER_STORY(the_features_work_before_each_listed_node_has_run)
{
    on(3, leaves);
    begin_without_third();
    expect_features();
    on(3, joins);
    on(3, starts_with_features);
    on(1, stops_and_leaves);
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
