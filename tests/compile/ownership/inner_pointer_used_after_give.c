// row: the same through an inner: -Wuse-after-free
// gcc -fanalyzer: silent
// clang --analyze: unix.Malloc
#include "frame.h"
int f(es_pid to)
{
    frame *m = es_new(frame);
    uint8_t *d = m->bytes;
    es_give(to, m);
    return d[1]; /* here */
}
