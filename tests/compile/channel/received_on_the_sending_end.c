// expect: [Gg]eneric
#include <engset.h>
typedef struct {
    int x;
} frame;
ES_STRUCT(frame, x);
void f(es_chan_out(int) out)
{
    int number;
    es_chan_recv(out, &number); /* here */
}
