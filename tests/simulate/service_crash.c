/* service_crash.c - the process of a service exits promptly wherever it crashes. */
#include <engset.h>
#include "crash_sweep.h"
#include "expect.h"
#include "quiet.h"

ES_ATOMS(store);

ES_SERVER(store_server, int, .init = NULL);
ES_SERVICE(single, ES_START(store_server, .name = "store"));

CRASH_STORY(a_crash_that_loses_the_exit_of_the_guard_does_not_prevent_the_exit)
{
    const es_pid service = es_start(&single, 0);
    begin_crashes();
    es_send_exit(es_whereis(store), es_am_kill);
    end_crashes();
    EXPECT(!es_is_alive(service));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
