/* client.h - what all versions of the counter have: a client that adds 1 ten times a second, and the supervisor. */

ES_ATOMS(counter_);

typedef struct {
    int64_t calls;
} client;

static es_answer client_init(client *self, es_term args)
{
    (void)self, (void)args;
    return es_with_timeout(es_ok(), 100);
}

static es_answer client_timeout(client *self)
{
    int64_t total;
    if (es_try_ask(counter_, ES_TUPLE(add, 1), 1000, &total) == ES_OK && ++self->calls % 10 == 0)
        es_log(ES_LOG_NOTICE, "version %s has counted to %lld", es_atom_text(es_release_version()),
               (long long)total);
    return es_with_timeout(es_noreply(), 100);
}
ES_SERVER(client_server, client, .init = client_init, .timeout = client_timeout);

ES_SUPERVISOR(root, .intensity = 3, .period_s = 5,
              ES_CHILDREN({.id = "counter", ES_START(counter_server, .name = "counter")},
                          {.id = "client", ES_START(client_server)}));
