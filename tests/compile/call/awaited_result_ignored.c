// expect: -Wunused-result
// flags: -O2 -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2
#include <engset.h>
void f(es_task task)
{
    es_task_await(task, 1000); /* here */
}
