/* stop_trees_first.c - `terminate` calls a server outside the tree. A sibling that has stopped still gives it `noproc`,
 * and the log explains why a child is killed.
 *
 * Logged: make that an earlier child */
#include "support/check.h"

ES_ATOMS(outside, missing);

static atomic_bool is_saved, has_noproc;

static es_answer echo_call(int *self, es_term request, es_from from)
{
    return es_reply(request);
}
ES_SERVER(echo, int, .call = echo_call);

static es_answer server_init(int *self, es_term args)
{
    es_trap_exit(true);
    return es_ok();
}

static void saver_terminate(int *self, es_term reason)
{
    es_term answer;
    has_noproc = es_try_call(missing, 0, ES_INFINITY, &answer) == ES_ECLOSED && es_is(answer, es_am_noproc);
    es_ask(outside, 1, ES_INFINITY, 1);
    is_saved = true;
}
ES_SERVER(saver, int, .init = server_init, .terminate = saver_terminate);

static void sleeper_terminate(int *self, es_term reason)
{
    es_sleep(ES_INFINITY);
}
ES_SERVER(sleeper, int, .init = server_init, .terminate = sleeper_terminate);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "saver", ES_START(saver), .shutdown_ms = 60000},
                                {.id = "sleeper", ES_START(sleeper), .shutdown_ms = 100}));

static void start(void *unused)
{
    es_must(es_register(outside, es_start(&echo, 0)));
    es_start(&root, 0);
}

int main(void)
{
    CHECK(es_run(start, NULL, NULL) == 0);
    CHECK(is_saved);
    CHECK(has_noproc);
    pass();
}
