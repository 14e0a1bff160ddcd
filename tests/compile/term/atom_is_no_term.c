// expect: 'use'|es_atom.*es_term
#include <engset.h>
ES_ATOMS(ok);
void use(es_term t);
void f(void)
{
    use(ok); /* here */
}
