// gcc: .*-Werror=free-nonheap-object
// gcc -O2 -Wall: .*-Werror=free-nonheap-object
// gcc -fanalyzer: .*-Wanalyzer-malloc-leak
// clang --analyze: .*unix.Malloc
#include "frame.h"
void f(es_pid to)
{
    frame *m = es_new(frame);
    es_give(to, m->bytes);
}
