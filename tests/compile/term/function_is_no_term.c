// expect: a term takes a number
#include <engset.h>
int g(void);
void f(es_pid to)
{
    es_send(to, ES_TUPLE(1, g)); /* here */
}
