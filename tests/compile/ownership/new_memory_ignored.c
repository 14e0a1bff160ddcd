// gcc: .*-Werror=unused-result
// gcc -O2 -Wall: .*-Werror=unused-result
// gcc -fanalyzer: .*-Werror=unused-result
// clang --analyze: .*unix.Malloc
#include "frame.h"
void f(void)
{
    es_new(frame);
}
