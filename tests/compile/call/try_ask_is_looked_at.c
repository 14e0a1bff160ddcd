// expect: -Wunused-result
#include <engset.h>
ES_ATOMS(get);
void f(es_pid server)
{
    int64_t n;
    es_try_ask(server, get, 1000, &n); /* here */
}
