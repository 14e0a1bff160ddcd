// expect: a term takes a number
// lines: 12
#include <engset.h>
bool f(es_term t, const uint8_t *bytes)
{
    return es_match(t, ES_TUPLE(1, bytes)); /* here */
}
