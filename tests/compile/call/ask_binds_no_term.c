// expect: es_ask_drops_the_answer
// expect-clang: es_ask\(\) drops the reply
// flags-gcc: -fdiagnostics-show-caret -fdiagnostics-show-line-numbers
#include <engset.h>
ES_ATOMS(get);
void f(es_pid server)
{
    es_term answer;
    es_ask(server, get, 1000, &answer); /* here */
}
