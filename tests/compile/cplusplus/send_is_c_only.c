// expect: es_send is C only
// flags: -x c++ -std=c++17
#include <engset.h>
void start(es_pid worker)
{
    es_send(worker, 42); /* here */
}
