/* upgrade_fails_cleanly.c - a new child never starts. The old version stays, although its supervisor allows no restart.
 *
 * Upgrade: fails */
#include "support/check.h"

static es_answer broken_init(int *self, es_term args)
{
    return es_stop(es_am_badarg);
}
ES_SERVER(broken, int, .init = broken_init);

static void check(void)
{
    CHECK(BUILD == 1);
}

#define INTENSITY ES_NO_RESTARTS
#define ADDED_BEFORE
#define ADDED_AFTER                      \
    {                                    \
        .id = "broken", ES_START(broken) \
    }
#include "support/versions.h"
