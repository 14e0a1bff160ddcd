/* faulty.c - an application whose versions after the first hang, answer errors or do not start. Files in the
 * node's working directory switch the faults on. For test_faulty.py. */
#include <engset.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

ES_ATOMS(work, count, begin, flood, drain, silence, time_out, relay, load, exercise, helper, a, away);

static bool is_on(const char *file)
{
    return access(file, F_OK) == 0;
}

static bool has_fault(const char *file)
{
    return strcmp(VERSION, "1") != 0 && is_on(file);
}

typedef struct {
    int64_t count;
} worker;

static int *ends(void)
{
    return es_persistent("ends", 2 * sizeof(int));
}

static void worker_flood(void)
{
    static const char bytes[4096];
    if (es_pipe(ends()) != ES_OK)
        abort();
    es_log(ES_LOG_NOTICE, "the work begins");
    while (!is_on("client-reads"))
        if (es_write(ends()[1], bytes, sizeof bytes, ES_INFINITY) < 0)
            abort();
}

static void worker_work(void)
{
    while (has_fault("sleeps"))
        es_sleep(20);
    if (has_fault("blocks"))
        for (;;)
            sleep(1000);
    for (volatile bool spins = has_fault("spins"); spins;) {
    }
}

static es_answer worker_init(worker *self, es_term args)
{
    (void)self, (void)args;
    es_trap_exit(true);
    if (has_fault("init-crashes"))
        abort();
    return is_on("database-away") || has_fault("init-fails") ? es_stop(away) : es_ok();
}

static void caller_main(void)
{
    for (int key = 0;; es_sleep(10))
        (void)!es_try_ask(a, ES_TUPLE(work, ++key), 200, ES_ANY);
}

static void helper_main(void)
{
    es_sleep(ES_INFINITY);
}

static es_answer worker_call(worker *self, es_term request, es_from from)
{
    es_term what;
    int times = 0;
    (void)from;
    if (es_is(request, count))
        return es_reply(++self->count);
    if (es_is(request, silence))
        return es_noreply();
    for (int i = 0; i < 10000 && es_is(request, exercise); i++)
        es_yield();
    if (es_is(request, exercise))
        return es_reply(es_am_ok);
    if (es_match(request, ES_TUPLE(begin, &what)))
        es_cast(es_self(), what);
    else if (es_is(request, drain))
        (void)!es_read(ends()[0], es_alloc(1 << 20), 1 << 20, 0);
    else if (es_is(request, helper)) {
        es_trap_exit(false);
        es_spawn_link(helper_main);
    } else if (es_is(request, load))
        es_spawn(caller_main);
    else if (!es_match(request, ES_TUPLE(time_out, &times)))
        worker_work();
    while (times-- > 0)
        (void)!es_try_ask(a, silence, 0, ES_ANY);
    return has_fault("errs") ? es_reply(es_am_error) : es_reply(VERSION);
}

static es_answer worker_cast(worker *self, es_term request)
{
    (void)self;
    if (es_is(request, flood)) {
        worker_flood();
        return es_noreply();
    }
    es_log(ES_LOG_NOTICE, "the work begins");
    if (es_is(request, relay))
        (void)!es_try_ask(a, work, ES_INFINITY, ES_ANY);
    else
        worker_work();
    return es_noreply();
}

static es_err worker_change(worker *self, es_term old, es_term extra)
{
    (void)old, (void)extra;
    self->count += 100;
    return is_on("change-fails") ? ES_EINVAL : ES_OK;
}

ES_SERVER(lazy_server, worker, .init = worker_init, .call = worker_call, .cast = worker_cast);
ES_SERVER(held_server, worker, .init = worker_init, .call = worker_call, .cast = worker_cast,
          .code_change = worker_change);

static es_answer beat_init(worker *self, es_term args)
{
    (void)self, (void)args;
    return is_on("heartbeat") ? es_with_timeout(es_ok(), 10) : es_ignore();
}

static es_answer beat_timeout(worker *self)
{
    (void)self;
    worker_work();
    return es_with_timeout(es_noreply(), 10);
}

ES_SERVER(beat_server, worker, .init = beat_init, .timeout = beat_timeout);

ES_SUPERVISOR(root, .intensity = 1, .period_s = 600,
              ES_CHILDREN({.id = "a", ES_START(lazy_server, .name = "a")},
                          {.id = "b", ES_START(lazy_server, .name = "b")},
                          {.id = "c", ES_START(lazy_server, .name = "c")},
                          {.id = "held", ES_START(held_server, .name = "held")},
                          {.id = "beat", ES_START(beat_server, .name = "beat"), .heartbeat_ms = 1000}));

static es_err health(void)
{
    if (has_fault("health-crashes"))
        abort();
    if (has_fault("health-hangs"))
        es_sleep(ES_INFINITY);
    if (is_on("health") && es_is(es_call(a, work, ES_INFINITY), es_am_error))
        return es_fail(ES_EPROTO, "the worker answers errors");
    return ES_OK;
}

ES_APPLICATION(app, .version = VERSION, .supervisor = &root, .health = health);
