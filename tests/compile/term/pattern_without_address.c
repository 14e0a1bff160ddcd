// expect: -Wuninitialized
#include <engset.h>
ES_ATOMS(put);
void f(void)
{
    int64_t n; /* here */
    es_receive
        es_case(ES_TUPLE(put, n))
            es_exit(n);
}
