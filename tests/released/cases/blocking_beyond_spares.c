/* blocking_beyond_spares.c - more blocks than spare threads wait for each other. */
#include "support/check.h"

enum { BLOCKS = 20 };

static atomic_int running_count;

static void meet(void)
{
    ES_BLOCKING {
        running_count++;
        while (running_count < BLOCKS)
            usleep(5000);
    }
}

ES_MAIN(args, .schedulers = 2, .spare_thread_limit = 4)
{
    es_par {
        for (int i = 0; i < BLOCKS; i++)
            es_branch(meet);
    }
    pass();
}
