// row: an object is read: -Wuse-after-free
// gcc -fanalyzer -DES_NO_STRICT: -Wanalyzer-use-after-free
// clang --analyze: unix.Malloc
#include "frame.h"
int f(es_pid to, frame *m)
{
    es_give(to, m);
    return m->length; /* here */
}
