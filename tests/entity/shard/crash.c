/* crash.c - the top process of a service of entities exits promptly wherever it crashes. */
#include <engset.h>
#include "crash_sweep.h"
#include "expect.h"
#include "quiet.h"

ES_ATOM(host, "service/carts/host");

ES_SERVER(cart, int, .init = NULL);
ES_ENTITIES(carts, .server = &cart, .shards = 2);

CRASH_STORY(a_crash_that_loses_the_exit_of_the_host_does_not_delay_the_exit)
{
    const es_pid service = es_start(&carts, 0);
    begin_crashes();
    es_send_exit(es_whereis(host), es_am_kill);
    end_crashes();
    EXPECT(!es_is_alive(service));
}

/* The process sends itself `decide` after each {closed, Shard, Number}, also a stale one. */
CRASH_STORY(a_crash_that_loses_a_due_decision_does_not_delay_the_exit)
{
    const es_pid service = es_start(&carts, 0);
    begin_crashes();
    es_send(service, ES_TUPLE(es_am_closed, 0, 0));
    end_crashes();
    if (es_is_alive(service))
        EXPECT_INT(es_stop_process(service, es_am_shutdown, CRASHES_MS), ES_OK);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
