// expect: lasts only until the end of its statement
// flags: -x c++ -std=c++20
#include <engset.h>
void run()
{
    es_term name = ES_VIA(es_am_ok, 1); /* here */
    es_send(name, 1);
}
