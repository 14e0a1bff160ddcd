/* children.c - runs SIZE child programs, one after another. Its caller measures the whole tree of OS processes. */
#include <engset.h>
#include "timing.h"

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    for (long i = 0; i < size; i++) {
        es_child child;
        es_must(es_child_start(&(es_child_options){.program = "/bin/true"}, &child));
        es_must(es_child_wait(child, ES_INFINITY, NULL));
    }
}
