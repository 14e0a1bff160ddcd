// row: a variable: -Wfree-nonheap-object
// gcc -fanalyzer -DES_NO_STRICT: -Wanalyzer-free-of-non-heap
// clang --analyze: unix.Malloc
#include "frame.h"
static frame m;
void f(es_pid to)
{
    es_give(to, &m); /* here */
}
