// expect: this segment takes a string
// lines: 14
#include <engset.h>
bool f(es_term t, uint8_t *bytes)
{
    return es_match(t, ES_BINARY(ES_REST(bytes))); /* here */
}
