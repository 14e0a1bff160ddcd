// expect-gcc: es_pid \*
// expect-clang: a destination is
// flags: -fsyntax-only
// flags-clang: -Wno-unused-command-line-argument
#include <engset.h>
es_term f(es_pid server)
{
    return es_call(&server, 1, 1000); /* here */
}
