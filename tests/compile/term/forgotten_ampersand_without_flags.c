// flags: -UES_CFLAGS -Wno-uninitialized
// expect: warning: -Wuninitialized
#include <engset.h>
ES_ATOMS(put);
bool f(es_term message)
{
    int n; /* here */
    return es_match(message, ES_TUPLE(put, n));
}
