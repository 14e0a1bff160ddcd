// row: the reply of `es_call()`: -Wunused-result
#include <engset.h>
void f(es_mutex *lock)
{
    es_mutex_lock(lock); /* here */
}
