// expect-gcc: -Wdangling-pointer|-Wuninitialized
// expect-clang: clean
#include <engset.h>
ES_ATOMS(point);
static es_literal make(int x)
{
    return ES_TUPLE(point, x, x);
}
void f(es_pid to)
{
    es_send(to, make(7)); /* here */
}
