// gcc: .*-Werror=use-after-free
// gcc -O2 -Wall: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Wanalyzer-double-free
// clang --analyze: .*unix.Malloc
#include "frame.h"
void f(es_pid to)
{
    frame *m = es_new(frame);
    es_give(to, m);
    es_give(to, m);
}
