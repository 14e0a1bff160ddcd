// row: a variable: -Wfree-nonheap-object
// gcc -fanalyzer -DES_NO_STRICT: -Wanalyzer-malloc-leak
// clang --analyze: unix.Malloc
#include "frame.h"
void f(es_pid to)
{
    frame *m = es_new(frame);
    es_give(to, m->bytes); /* here */
}
