// expect: -Wincompatible-pointer-types
#include <engset.h>
typedef struct {
    int x;
} frame;
ES_STRUCT(frame, x);
static void g(frame *mine)
{
    mine->x = 1;
}
void f(int *number)
{
    es_par es_branch(g, number); /* here */
}
