// row: the result of `es_new()`: -Wunused-result
// gcc -fanalyzer: -Wunused-result
// clang --analyze: unix.Malloc
#include "frame.h"
void f(void)
{
    es_new(frame); /* here */
}
