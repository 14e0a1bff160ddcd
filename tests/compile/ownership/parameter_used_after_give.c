// gcc: .*-Werror=use-after-free
// gcc -O2 -Wall: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Wanalyzer-use-after-free
// clang --analyze: .*unix.Malloc
#include "frame.h"
int f(es_pid to, frame *m)
{
    es_give(to, m);
    return m->length;
}
