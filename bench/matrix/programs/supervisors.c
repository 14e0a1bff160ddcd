/* supervisors.c - starts, lists and stops SIZE children of one supervisor. */
#include "echo.h"
#include "timing.h"

ES_SUPERVISOR(dynamic, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({ES_START(echo), .restart = ES_TEMPORARY}));
ES_SUPERVISOR(named, ES_CHILDREN({.id = "first", ES_START(echo)}));

static void measure_dynamic(es_pid supervisor)
{
    es_pid *pids = es_alloc((size_t)size * sizeof *pids);
    timing_begin();
    for (long i = 0; i < size; i++)
        es_must(es_start_child(supervisor, 0, &pids[i], NULL));
    timing_end("sup_start", size);
    while (repeats("sup_list", size)) {
        es_term children;
        es_must(es_which_children(supervisor, &children));
        es_drop(children);
    }
    timing_begin();
    for (long i = 0; i < size; i++)
        es_must(es_terminate_child(supervisor, pids[i]));
    timing_end("sup_terminate", size);
}

static void measure_named(es_pid supervisor)
{
    timing_begin();
    for (long i = 0; i < size; i++) {
        char id[32];
        es_pid pid;
        snprintf(id, sizeof id, "child%ld", i);
        const es_child_spec child = {.id = id, ES_START(echo)};
        es_must(es_add_child(supervisor, &child, &pid, NULL));
    }
    timing_end("sup_add_named", size);
    timing_begin();
    es_must(es_stop_process(supervisor, es_am_normal, TIMEOUT_MS));
    timing_end("sup_stop_named", size);
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    measure_dynamic(es_start(&dynamic, es_nil()));
    measure_named(es_start(&named, es_nil()));
}
