// expect: es_literal.*es_term
#include <engset.h>
ES_ATOMS(ok);
es_term f(void)
{
    return ES_TUPLE(ok, 1); /* here */
}
