// row: the same through a struct
// gcc -fanalyzer: -Wanalyzer-use-after-free
// clang --analyze: unix.Malloc
#include "frame.h"
int f(es_pid to, bool is_far)
{
    frame *m = es_new(frame);
    if (is_far)
        es_give(to, m);
    int length = m->length;
    es_free(m);
    return length;
}
