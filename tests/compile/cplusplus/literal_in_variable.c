// expect: lasts only until the end of its statement
// flags: -x c++ -std=c++20
#include <engset.h>
void run(es_pid to)
{
    es_literal kept = ES_LIST(1, 2); /* here */
    es_send(to, kept);
}
