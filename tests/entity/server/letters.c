/* letters.c - a node for test_command.py, with services whose servers show their states in different ways. An
 * entity stores each request. {alarm, Ms} also sets its alarm, and {post, Key, Message} posts to an entity of
 * `plain`, whose cast crashes. */
#include <engset.h>

ES_ATOMS(post, fails, redacted);
ES_ATOM(alarm_atom, "alarm");

typedef struct {
    es_term text;
} letter;
ES_STRUCT(letter, text);

static es_answer letter_call(letter *self, es_term request, es_from from)
{
    (void)from;
    es_term key, message;
    int64_t time_ms;
    if (es_match(request, ES_TUPLE(alarm_atom, &time_ms)))
        es_must(es_entity_set_alarm(time_ms));
    if (es_match(request, ES_TUPLE(post, &key, &message)))
        es_must(es_entity_post(ES_ENTITY("plain", key), message));
    es_drop(self->text);
    self->text = es_keep(request);
    return es_reply(es_am_ok);
}

static es_answer letter_cast(letter *self, es_term message)
{
    (void)self, (void)message;
    es_exit(fails);
}

static es_answer secret_init(letter *self, es_term key)
{
    (void)self, (void)key;
    es_sensitive(true);
    return es_ok();
}

static es_term letter_format(letter *self, es_atom why)
{
    (void)why;
    if (es_is(self->text, fails))
        es_exit(fails);
    return es_is_atom(self->text) ? es_keep(ES_TUPLE(redacted)) : es_none();
}

#define CALLBACKS .call = letter_call, .cast = letter_cast, .state = ES_STATE(letter)
ES_SERVER(plain_server, letter, CALLBACKS);
ES_SERVER(secret_server, letter, CALLBACKS, .init = secret_init);
ES_SERVER(formatted_server, letter, CALLBACKS, .format_status = letter_format);
ES_ENTITIES(plain, .server = &plain_server, .stored_version = 1, .shards = 2);
ES_ENTITIES(secret, .server = &secret_server, .stored_version = 1, .shards = 2);
ES_ENTITIES(formatted, .server = &formatted_server, .stored_version = 1, .shards = 2);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "plain", ES_START(plain)}, {.id = "secret", ES_START(secret)},
                                {.id = "formatted", ES_START(formatted)}));

/* With an argument, the node is read-only for a watcher by pid. */
ES_MAIN(args)
{
    es_start(&root, 0);
    if (args.count > 1)
        es_must(
            es_node_join("letters@127.0.0.1", &(es_join_options){.cookie = "secret", .messages_only = true}));
    es_log(ES_LOG_NOTICE, "letters is ready");
    es_sleep(ES_INFINITY);
}
