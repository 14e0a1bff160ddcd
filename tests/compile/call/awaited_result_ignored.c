// expect: -Wunused-result
#include <engset.h>
void f(es_task task)
{
    es_task_await(task, 1000); /* here */
}
