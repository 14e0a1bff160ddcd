// expect: lasts only until the end of its statement
// flags: -x c++ -std=c++20
#include <engset.h>
void run(es_pid to)
{
    auto make = [] { return ES_MAP(1, 2); }; /* here */
    es_send(to, 1);
}
