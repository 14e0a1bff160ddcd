// expect: 'pong'
// lines-gcc: 14
#include <engset.h>
bool g(es_term t)
{
    return es_match(t, ES_TUPLE(pong, 1)); /* here */
}
