// row: the reply of `es_call()`: -Wunused-result
#include <engset.h>
void f(es_pid to)
{
    es_call(to, 1, 1000); /* here */
}
