// row: the same through a struct
// gcc -fanalyzer: -Wanalyzer-use-after-free
// clang --analyze: unix.Malloc
#include "frame.h"
struct box { frame *m; };
int f(es_pid to, struct box *s)
{
    es_give(to, s->m);
    return s->m->length;
}
