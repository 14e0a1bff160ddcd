// expect: -Wunused-result
// flags: -O2 -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2
#include <engset.h>
void f(es_term (*function)(es_term))
{
    es_task_each(ES_LIST(1), function, NULL); /* here */
}
