// expect: es_lend is C only
// flags: -x c++ -std=c++20
#include <engset.h>
void run(es_pid to)
{
    es_term kept = es_lend(1.5); /* here */
    es_send(to, kept);
}
