// expect: a term takes a number
// lines: 12
#include <engset.h>
struct foo {
    int x;
};
bool f(es_term t, struct foo foo)
{
    return es_match(t, ES_TUPLE(1, foo)); /* here */
}
