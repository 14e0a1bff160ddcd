// row: an object is given twice: -Wuse-after-free
// gcc -fanalyzer -DES_NO_STRICT: -Wanalyzer-double-free
// clang --analyze: unix.Malloc
#include "frame.h"
void f(es_pid to)
{
    frame *m = es_new(frame);
    es_give(to, m);
    es_give(to, m); /* here */
}
