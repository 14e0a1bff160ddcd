/* repeated_crashes.c - a pinned child with a backoff keeps crashing. It is restarted each time, the program's
 * handler gets each report, and the text log has the first ones.
 *
 * Logged: is restarted in 100 ms (attempt 1 in a row) */
#include "support/check.h"

enum { CRASHES = 8 };

ES_ATOMS(crash);

static _Atomic(int) starts, reports;

static es_answer worker_init(int *unused, es_term args)
{
    (void)unused, (void)args;
    if (++starts <= CRASHES)
        es_send(es_self(), crash);
    return es_ok();
}

static es_answer worker_info(int *unused, es_term message)
{
    (void)unused, (void)message;
    es_pin();
    es_exit(crash);
}

ES_SERVER(worker, int, .init = worker_init, .info = worker_info);
ES_SUPERVISOR(root, .intensity = 100,
              ES_CHILDREN({.id = "w", ES_START(worker), .backoff = {.first_ms = 100, .max_ms = 100}}));

static es_err report_count(const es_log_event *event, void *unused)
{
    (void)unused;
    reports += strcmp(event->code, "E0101") == 0;
    return ES_OK;
}

ES_MAIN(args)
{
    (void)args;
    CHECK(es_log_add_handler("count", ES_LOG_ERROR, report_count, NULL) == ES_OK);
    CHECK(!es_pid_is_none(es_start(&root, es_am_undefined)));
    AWAIT(starts > CRASHES && reports == CRASHES);
    pass();
}
