// expect: [Gg]eneric
#include <engset.h>
typedef struct {
    int x;
} frame;
ES_STRUCT(frame, x);
void f(es_chan_in(frame *) in)
{
    int number;
    es_chan_recv(in, &number); /* here */
}
