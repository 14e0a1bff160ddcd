/* frames_below_stack_pointer.c - a suspended coroutine's frame lies far below the stack pointer of an idle process. */
#include "support/check.h"

enum { DEPTH_BYTES = 32 << 10, IDLE_MS = 10000, VALUE = 4711 }; /* the third pass trims, after 9 s */

static void generator(void)
{
    volatile int *variable = (volatile int *)((char *)__builtin_frame_address(0) - DEPTH_BYTES);
    *variable = VALUE;
    es_sleep(IDLE_MS);
    CHECK(*variable == VALUE);
}

ES_MAIN(args)
{
    const es_pid pid = es_spawn_opt(ES_WITH(.link = true, .hibernate_after_ms = ES_INFINITY), generator);
    while (es_is_alive(pid))
        es_sleep(1000);
    pass();
}
