// expect: -Wunused-result
#include <engset.h>
typedef struct {
    int x;
} frame;
ES_STRUCT(frame, x);
void f(es_chan_out(frame *) out)
{
    es_chan_give(out, es_new(frame)); /* here */
}
