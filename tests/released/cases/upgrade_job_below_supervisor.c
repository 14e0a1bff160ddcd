/* upgrade_job_below_supervisor.c - a new supervisor runs a temporary job, and then fails to start. The job does not
 * run again.
 *
 * Upgrade: fails */
#include "support/check.h"

static es_answer job_init(int *self, es_term args)
{
    FILE *file = fopen("has_run", "wx");
    CHECK(file && fclose(file) == 0);
    return es_ok();
}
ES_SERVER(job, int, .init = job_init);

static es_answer broken_init(int *self, es_term args)
{
    return es_stop(es_am_badarg);
}
ES_SERVER(broken, int, .init = broken_init);
ES_SUPERVISOR(inner, ES_CHILDREN({.id = "job", ES_START(job), .restart = ES_TEMPORARY},
                                 {.id = "broken", ES_START(broken)}));

static void check(void)
{
    CHECK(access("has_run", F_OK) == 0);
}

#define INTENSITY 10
#define ADDED_BEFORE
#define ADDED_AFTER                                                 \
    {                                                               \
        .id = "inner", ES_START(inner), .type = ES_CHILD_SUPERVISOR \
    }
#include "support/versions.h"
