/* removed.c - the application of test_removed.py, which defines one of the macros below as a field, or as a call. With
 * IS_PROGRAM it is an executable, and otherwise a version. */
#include <engset.h>
#include <engset/http.h>

#ifndef OF_CHILD
#define OF_CHILD
#endif
#ifndef OF_POOL
#define OF_POOL
#endif
#ifndef OF_LISTENER
#define OF_LISTENER
#endif
#ifndef OF_HTTP
#define OF_HTTP
#endif
#ifndef OF_ENTITIES
#define OF_ENTITIES
#endif
#ifndef OF_SPAWN
#define OF_SPAWN
#endif
#ifndef OF_NODE
#define OF_NODE .hibernate_after_ms = 0
#endif
#ifndef CALL
#define CALL
#endif

ES_SERVER(idle, int, .init = NULL);

static void route(es_http *request)
{
    CALL;
    es_http_respond(request, 204, NULL, "");
}

ES_POOL(pool, .worker = &idle, OF_POOL);
ES_LISTENER(door, .server = &idle, .address = "127.0.0.1:0", OF_LISTENER);
ES_HTTP(web, ES_ROUTES({"/", route}), .listener.address = "127.0.0.1:0", OF_HTTP);
ES_ENTITIES(things, .server = &idle, OF_ENTITIES);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "pool", ES_START(pool)}, {.id = "door", ES_START(door)},
                                {.id = "web", ES_START(web)}, {.id = "things", ES_START(things)},
                                {.id = "child", ES_START(idle), OF_CHILD}));

#ifdef IS_PROGRAM
static void returns(void)
{
}

ES_MAIN(args, .schedulers = 1, OF_NODE)
{
    char text[1000];
    es_pid pid;
    es_term reason = es_none();
    if (es_pid_is_none(es_spawn_opt(ES_WITH(.link = true, OF_SPAWN), returns)))
        es_halt(1);
    if (es_try_start(NULL, &root, 0, &pid, &reason) == ES_OK)
        return;
    es_print(text, sizeof text, reason);
    puts(text);
    es_halt(1);
}
#else
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
#endif
