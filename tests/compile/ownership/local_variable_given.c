// row: a variable: -Wfree-nonheap-object
// gcc -fanalyzer -DES_NO_STRICT: -Wanalyzer-free-of-non-heap
// clang --analyze: unix.Malloc
#include "frame.h"
void f(es_pid to)
{
    frame m = {.length = 1};
    es_give(to, &m); /* here */
}
