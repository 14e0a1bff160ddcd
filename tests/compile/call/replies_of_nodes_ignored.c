// expect: -Wunused-result
// flags: -O2 -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2
#include <engset.h>
void f(void)
{
    es_multi_call(ES_NIL, es_am_ok, 1, 1000); /* here */
}
