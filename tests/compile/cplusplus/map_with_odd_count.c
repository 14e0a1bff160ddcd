// expect: ES_MAP takes key, value
// flags: -x c++ -std=c++20
#include <engset.h>
void run(es_pid to)
{
    es_send(to, ES_MAP(1, 2, 3)); /* here */
}
