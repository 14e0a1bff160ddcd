// expect: -Wunused-result
#include <engset.h>
void f(void)
{
    es_multi_call(ES_NIL, es_am_ok, 1, 1000); /* here */
}
