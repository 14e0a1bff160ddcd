/* mixed_node.c - the module with which test_released.py runs two services, on the last release and today. Only today
 * can set an alarm. */
#include <engset.h>

ES_ATOMS(add, set_alarm, post, forget);

enum { ALARM_MS = 3600000 };

typedef struct {
    int64_t count;
} counter;
ES_STRUCT(counter, count);

static es_err counter_use_feature(es_term request)
{
#ifdef es_entity_post
    if (es_is(request, set_alarm))
        return es_entity_set_alarm(es_wall_ms() + ALARM_MS);
    if (es_is(request, post))
        return es_entity_post(ES_ENTITY("lists", -1), add);
    if (es_is(request, forget))
        return es_entity_delete();
#endif
    (void)request;
    return ES_OK;
}

/* The reply is {Node, Count}, or {Node, Refusal}. */
static es_answer counter_call(counter *self, es_term request, es_from from)
{
    (void)from;
    self->count += es_is(request, add);
    if (counter_use_feature(request) != ES_OK)
        return es_reply(ES_TUPLE(es_node_name(), es_last_detail()));
    return es_reply(ES_TUPLE(es_node_name(), self->count));
}

ES_SERVER(counter_server, counter, .call = counter_call, .state = ES_STATE(counter));
ES_ENTITIES(lists, .server = &counter_server, .stored_version = 1, .settings = "app",
            .nodes = ES_NODES("a@127.0.0.1", "b@127.0.0.1", "c@127.0.0.1"));
ES_ENTITIES(others, .server = &counter_server, .stored_version = 1, .settings = "app",
            .nodes = ES_NODES("d@127.0.0.1"));

ES_SUPERVISOR(root, ES_CHILDREN({.id = "lists", ES_START(lists)}, {.id = "others", ES_START(others)}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
