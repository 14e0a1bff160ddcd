/* blocking_within_spares.c - the limit of spare threads bounds how many blocks run at the same time.
 *
 * Changed: Check `engset doctor`
 * Only: 0.4.0 */
#include "support/check.h"

enum { SCHEDULERS = 2, SPARES = 4, DEDICATED = 0 IF_RECOMPILED(+2) };

static atomic_int running_count;

/* The watchdog sees each block several times. */
static void query(void)
{
    ES_BLOCKING {
        CHECK(++running_count <= SCHEDULERS + SPARES + DEDICATED);
        usleep(100000);
        running_count--;
    }
}

ES_MAIN(args, .schedulers = SCHEDULERS,
        .spare_thread_limit = SPARES IF_RECOMPILED(, .dedicated_thread_limit = DEDICATED))
{
    es_par {
        for (int i = 0; i < 40; i++)
            es_branch(query);
    }
    pass();
}
