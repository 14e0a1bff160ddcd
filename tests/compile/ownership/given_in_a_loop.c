// row: an object is given in each: -Wuse-after-free
// gcc -fanalyzer: -Wanalyzer-double-free
// clang --analyze: unix.Malloc
#include "frame.h"
void f(es_pid to)
{
    frame *m = es_new(frame);
    for (int i = 0; i < 3; i++)
        es_give(to, m); /* here */
}
