/* blocking_within_spares.c - the limits of spare and dedicated threads bound how many blocks run at the same time. */
#include "support/check.h"

enum { SCHEDULERS = 2, SPARES = 4, DEDICATED = 2 };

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

ES_MAIN(args, .schedulers = SCHEDULERS, .spare_thread_limit = SPARES, .dedicated_thread_limit = DEDICATED)
{
    es_par {
        for (int i = 0; i < 40; i++)
            es_branch(query);
    }
    pass();
}
