// row: the same through an inner: -Wuse-after-free
// gcc -fanalyzer: -Wanalyzer-use-after-free
// clang --analyze: unix.Malloc
#include "frame.h"
int f(es_pid to, bool is_far)
{
    frame *m = es_new(frame);
    if (is_far)
        es_give(to, m);
    if (is_far)
        return m->length; /* here */
    es_free(m);
    return 0;
}
