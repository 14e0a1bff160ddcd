/* counter.c - stored counters; each call adds 1. As a program, `counter KEY [DATABASE]` prints the new value,
 * or the error; with the key "-" it does so for each line of its input. A key that begins with "?" only reads the
 * counter of the rest. With -DVERSION it is a module, whose server `front` passes each request on as a key. */
#include <engset.h>
#include <stdio.h>
#include <string.h>

typedef struct {
    int64_t count;
} counter;
ES_STRUCT(counter, count);

static es_answer counter_call(counter *self, es_term request, es_from from)
{
    int64_t step = 0;
    (void)from;
    es_get_int64(request, &step);
    self->count += step;
    return es_reply(self->count);
}
ES_SERVER(counter_server, counter, .call = counter_call, .state = ES_STATE(counter));

#ifdef OWN_STORE
static es_store own_store;

static es_err own_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    fputs("commit by version " VERSION "\n", stderr);
    return es_sqlite_store.commit(connection, rows, count, deadline_ns);
}

__attribute__((constructor)) static void own_store_init(void)
{
    own_store = es_sqlite_store;
    own_store.commit = own_commit;
}
#define STORE (&own_store)
#else
#define STORE NULL
#endif

ES_ENTITIES(counters, .server = &counter_server, .stored_version = 1, .shards = 4, .settings = "app",
            .store = STORE);

static es_answer front_call(counter *self, es_term key, es_from from)
{
    es_bin text;
    (void)from;
    const bool reads = es_get_bin(key, &text) && text.size > 0 && text.data[0] == '?';
    const es_literal name = reads ? ES_T(es_bytes(text.data + 1, text.size - 1)) : ES_T(key);
    if (es_try_ask(ES_ENTITY("counters", name), reads ? 0 : 1, 60000, &self->count) != ES_OK)
        return es_reply(es_last_detail());
    return es_reply(self->count);
}
ES_SERVER(front, counter, .call = front_call);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "counters", ES_START(counters)},
                                {.id = "front", ES_START(front), .name = "front"}));

#ifdef VERSION
static bool never_drains(void)
{
    return false;
}
ES_APPLICATION(app, .version = VERSION, .supervisor = &root, .drain = never_drains);
#else
ES_APPLICATION(app, .supervisor = &root);
ES_ATOM(front_name, "front");
ES_ATOMS(database);

static void count_lines(void)
{
    for (char line[64], *got;;) {
        ES_BLOCKING {
            got = fgets(line, sizeof line, stdin);
        }
        if (!got)
            return;
        es_fprint(stdout, es_call(front_name, es_bytes(line, strcspn(line, "\n")), ES_INFINITY));
        putchar('\n');
        fflush(stdout);
    }
}

ES_MAIN(args)
{
    es_must(es_application_load("app"));
    if (args.count > 2)
        es_must(es_application_set_env("app", database, args.values[2]));
    es_must(es_application_start("app", ES_START_TEMPORARY, ES_INFINITY, NULL));
    if (strcmp(args.values[1], "-") == 0) {
        count_lines();
        return;
    }
    printf("count=");
    es_fprint(stdout, es_call(front_name, args.values[1], ES_INFINITY));
}
#endif
