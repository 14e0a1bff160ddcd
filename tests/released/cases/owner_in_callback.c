/* owner_in_callback.c - an owner's exit writes the output of a stream that it has opened in a library's callback.
 *
 * Changed: Free and close what an uncontained library's callback
 * Only: 0.4.0
 * Packages: engset-guarded */
#include <sys/stat.h>
#include "support/check.h"

static int writes_report(void)
{
    FILE *report = fopen("report", "w");
    return report && fputs("text", report) >= 0;
}

static void reporter(void)
{
    CHECK(foreign_call(writes_report));
}

ES_MAIN(args)
{
    es_ref monitor;
    struct stat report;
    es_spawn_opt(ES_WITH(.monitor = &monitor, .owns_allocations = true), reporter);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_normal))
            CHECK(stat("report", &report) == 0 && report.st_size == 4);
    pass();
}
