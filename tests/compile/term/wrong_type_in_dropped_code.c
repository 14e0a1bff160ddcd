// expect: clean
#include <engset.h>
#define ANY(x) _Generic((x), default: 0, es_term: es_send(es_self(), x))
int f(void *pointer, long double number, int (*function)(void), struct es_args args)
{
    return ANY(pointer) + ANY(NULL) + ANY(number) + ANY(function) + ANY(args);
}
