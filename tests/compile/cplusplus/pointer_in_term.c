// expect: a term takes a number
// flags: -x c++ -std=c++20
#include <engset.h>
void run(es_pid to, const int *pointer)
{
    es_send(to, ES_TUPLE(1, pointer)); /* here */
}
