// expect: es_ask_drops_the_answer
// expect-clang: es_ask\(\) drops the reply
// flags-gcc: -fdiagnostics-show-caret -fdiagnostics-show-line-numbers
#include <engset.h>
ES_ATOMS(get, ok);
void f(es_pid server)
{
    es_bin bytes;
    if (es_try_ask(server, get, 1000, ES_TUPLE(ok, &bytes)) != ES_OK) /* here */
        es_exit(get);
}
