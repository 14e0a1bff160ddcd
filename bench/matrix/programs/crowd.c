/* crowd.c - a version of an application with $BENCH_SERVERS idle servers, for the commands that inspect a node. */
#include "echo.h"
#include <stdio.h>
#include <stdlib.h>

ES_ATOMS(crowd);

ES_SUPERVISOR(servers, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({ES_START(echo), .restart = ES_TEMPORARY}));

static es_answer starter_init(int *self, es_term args)
{
    const char *count = getenv("BENCH_SERVERS");
    (void)self, (void)args;
    for (long left = count ? atol(count) : 0; left > 0; left--) {
        es_pid pid;
        es_must(es_start_child(crowd, 0, &pid, NULL));
    }
    puts("ready");
    fflush(stdout);
    return es_ok();
}
ES_SERVER(starter, int, .init = starter_init);

ES_SUPERVISOR(root,
              ES_CHILDREN({.id = "crowd", ES_START(servers, .name = "crowd"), .type = ES_CHILD_SUPERVISOR},
                          {.id = "starter", ES_START(starter, .name = "starter")}));
ES_APPLICATION(bench, .supervisor = &root, .version = VERSION);
