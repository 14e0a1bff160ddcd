/* replica.c - the module of test_replicas.py: counters without `nodes`, and a server that passes requests on to them. */
#include <engset.h>
#include <stdio.h>

ES_ATOMS(ring_in, by_cast, by_pid, who);

typedef struct {
    int64_t count;
} counter;
ES_STRUCT(counter, count);

static es_answer counter_cast(counter *self, es_term message)
{
    int64_t step = 0;
    es_get_int64(message, &step);
    self->count += step;
    return es_noreply();
}

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    int64_t delay_ms;
    (void)from;
    if (es_is(request, who))
        return es_reply(es_self());
    if (es_match(request, ES_TUPLE(ring_in, &delay_ms)))
        es_must(es_entity_set_alarm(es_wall_ms() + delay_ms));
    counter_cast(self, request);
    return es_reply(self->count);
}

static es_answer counter_info(counter *self, es_term message)
{
    (void)self, (void)message;
    fprintf(stderr, "it rings on %s\n", es_atom_text(es_node_name()));
    return es_noreply();
}
ES_SERVER(counter_server, counter, .call = counter_call, .cast = counter_cast, .info = counter_info,
          .state = ES_STATE(counter));
ES_ENTITIES(counters, .server = &counter_server, .stored_version = 1, .shards = 4, .settings = "app");

/* `who` remembers the entity's pid for `by_pid`. A cast is followed by a read. */
static es_answer front_call(es_pid *entity, es_term request, es_from from)
{
    es_term step;
    int64_t count = 0;
    es_err error;
    (void)from;
    if (es_is(request, who)) {
        error = es_try_ask(ES_ENTITY("counters", 1), who, 60000, entity);
    } else if (es_is(request, by_pid)) {
        error = es_try_ask(*entity, 0, 60000, &count);
    } else if (es_match(request, ES_TUPLE(by_cast, &step))) {
        es_must(es_cast(ES_ENTITY("counters", 1), step));
        error = es_try_ask(ES_ENTITY("counters", 1), 0, 60000, &count);
    } else {
        error = es_try_ask(ES_ENTITY("counters", 1), request, 60000, &count);
    }
    return error == ES_OK ? es_reply(count) : es_reply(es_am_error);
}
ES_SERVER(front, es_pid, .call = front_call);

ES_SUPERVISOR(root, ES_CHILDREN({.id = "counters", ES_START(counters)},
                                {.id = "front", ES_START(front), .name = "front"}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
