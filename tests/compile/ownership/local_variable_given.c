// gcc: .*-Werror=free-nonheap-object
// gcc -O2 -Wall: .*-Werror=free-nonheap-object
// gcc -fanalyzer: .*-Wanalyzer-free-of-non-heap
// clang --analyze: .*unix.Malloc
#include "frame.h"
void f(es_pid to)
{
    frame m = {.length = 1};
    es_give(to, &m);
}
