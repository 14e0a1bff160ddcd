// gcc: silent
// gcc -O2 -Wall: .*-Werror=use-after-free
// gcc -fanalyzer: silent
// clang --analyze: .*unix.Malloc
#include "frame.h"
int f(es_pid to)
{
    frame *m = es_new(frame);
    uint8_t *d = m->bytes;
    es_give(to, m);
    return d[1];
}
