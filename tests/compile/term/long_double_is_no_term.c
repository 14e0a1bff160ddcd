// expect: a term takes a number
#include <engset.h>
void f(es_pid to)
{
    es_send(to, ES_TUPLE(1, 1.0L)); /* here */
}
