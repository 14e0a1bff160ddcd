// expect: es_ask\(\) drops the reply
// flags: -x c++ -std=c++20
#include <engset.h>
void run(es_pid to)
{
    es_bin bytes;
    es_ask(to, 1, 10, ES_TUPLE(1, &bytes)); /* here */
}
