// expect: write a number in a binary as
// lines: 14
#include <engset.h>
bool f(es_term t, int n)
{
    return es_match(t, ES_BINARY(n)); /* here */
}
