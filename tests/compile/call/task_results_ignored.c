// expect: -Wunused-result
#include <engset.h>
void f(es_term (*function)(es_term))
{
    es_task_each(ES_LIST(1), function, NULL); /* here */
}
