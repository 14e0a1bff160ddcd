// expect: a term takes a number
#include <engset.h>
void f(const char *name)
{
    es_receive {
        es_case(ES_TUPLE(1, &name)) return; /* here */
    }
}
