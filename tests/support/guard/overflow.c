/* support/guard/overflow.c - a process writes behind its block, and the program ends with 0. */
#include <engset.h>
#include <stdio.h>
#include <stdlib.h>

static volatile size_t size = 8;

static void overflow(void)
{
    volatile char *block = malloc(size);
    block[size] = 1;
}

ES_MAIN(args)
{
    es_ref monitor;
    es_spawn_monitor(&monitor, overflow);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
            puts("the program goes on");
}
