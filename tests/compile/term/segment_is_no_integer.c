// expect: this segment takes an integer
// lines: 14
#include <engset.h>
bool f(es_term t, double *x)
{
    return es_match(t, ES_BINARY(ES_UINT(64, x))); /* here */
}
