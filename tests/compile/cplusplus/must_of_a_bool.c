// expect: es_must\(\) takes an es_err
// flags: -x c++ -std=c++20
#include <engset.h>
void run(es_pid to)
{
    es_must(es_pid_is_none(to)); /* here */
}
