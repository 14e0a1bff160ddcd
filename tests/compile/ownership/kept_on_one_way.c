// row: an object or a state is forgotten
// gcc -fanalyzer: -Wanalyzer-malloc-leak
// clang --analyze: unix.Malloc
#include "frame.h"
void f(es_pid to, bool is_far)
{
    frame *m = es_new(frame);
    if (is_far)
        es_give(to, m);
}
