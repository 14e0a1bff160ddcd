/* upgrade_job_runs_once.c - a new temporary child fails in its init, which does not run again.
 *
 * Upgrade: fails */
#include "support/check.h"

static es_answer job_init(int *self, es_term args)
{
    FILE *file = fopen("has_run", "wx");
    CHECK(file && fclose(file) == 0);
    return es_stop(es_am_badarg);
}
ES_SERVER(job, int, .init = job_init);

static void check(void)
{
    CHECK(access("has_run", F_OK) == 0);
}

#define INTENSITY 10
#define ADDED_BEFORE
#define ADDED_AFTER                                         \
    {                                                       \
        .id = "job", ES_START(job), .restart = ES_TEMPORARY \
    }
#include "support/versions.h"
