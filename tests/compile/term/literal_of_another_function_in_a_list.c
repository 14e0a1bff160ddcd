// expect-gcc: -Wdangling-pointer|-Wuninitialized
// expect-clang: clean
// flags: -O2
#include <engset.h>
ES_ATOMS(point);
static es_term make(int x)
{
    return es_lend(ES_LIST(x, x));
}
void f(es_pid to)
{
    es_drop(es_call(to, ES_LIST(point, make(7)), 1000)); /* here */
}
