/* stop_is_slow.c - a stop that outlasts 8 s logs what it waits for: in a tree, in an application, and outside both. */
#include <signal.h>
#include <sys/wait.h>
#include "support/check.h"

ES_ATOMS(loner);

static const char *awaited_line;
static atomic_bool is_up;

static es_answer slow_init(int *self, es_term args)
{
    es_trap_exit(true);
    is_up = true;
    return es_ok();
}

static void slow_terminate(int *self, es_term reason)
{
    while (!log_has(awaited_line))
        es_sleep(200);
}
ES_SERVER(slow, int, .init = slow_init, .terminate = slow_terminate);
ES_SUPERVISOR(inner, ES_CHILDREN({.id = "in_tree", ES_START(slow), .shutdown_ms = 200000}));
ES_SUPERVISOR(root, ES_CHILDREN({.id = "inner", ES_START(inner), .type = ES_CHILD_SUPERVISOR}));
ES_SUPERVISOR(top, ES_CHILDREN({.id = "in_application", ES_START(slow), .shutdown_ms = 200000}));

static es_err stop_soon(void)
{
    CHECK(kill(getpid(), SIGTERM) == 0);
    return ES_OK;
}
ES_APPLICATION(app, .supervisor = &top, ES_PHASES({"stop", stop_soon}));

static void start_tree(void *unused)
{
    es_start_link(&root, 0);
}

static void run_alone(void)
{
    es_must(es_register(loner, es_self()));
    slow_init(NULL, es_none());
    slow_terminate(NULL, es_none());
}

static int stop_tree(void)
{
    awaited_line = "stopping for 8 s, and waits for the child in_tree <";
    return es_run(start_tree, NULL, NULL);
}

static int stop_application(void)
{
    static char name[] = "app", *values[] = {name, NULL};
    awaited_line = "stopping for 8 s, and waits for the child in_application <";
    return es_application_run(&app_application, (es_args){1, values}, NULL);
}

static int stop_others(void)
{
    awaited_line = "such as loner <";
    CHECK(es_node_start(NULL) == ES_OK);
    es_spawn(run_alone);
    while (!is_up)
        usleep(5000);
    return es_node_stop(ES_INFINITY) != ES_OK;
}

int main(void)
{
    int (*const stops[])(void) = {stop_tree, stop_application, stop_others};
    for (int i = 0; i < 3; i++) {
        if (fork() == 0)
            return stops[i]() != 0 || !log_has(awaited_line);
    }
    for (int i = 0, status; i < 3; i++)
        CHECK(wait(&status) > 0 && status == 0);
    pass();
}
