// row: an object is read: -Wuse-after-free
// gcc -fanalyzer -DES_NO_STRICT: -Wanalyzer-use-after-free
// clang --analyze: unix.Malloc
#include "frame.h"
int f(es_pid to, bool is_far)
{
    frame *m = es_new(frame);
    es_give(to, m);
    return is_far ? m->length : 0; /* here */
}
