// gcc: .*-Werror=mismatched-dealloc
// gcc -O2 -Wall: .*-Werror=mismatched-dealloc
// gcc -fanalyzer: .*-Wanalyzer-mismatching-deallocation
// clang --analyze: silent
#include "frame.h"
#include <stdlib.h>
void f(void)
{
    frame *m = es_new(frame);
    free(m);
}
