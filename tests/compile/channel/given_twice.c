// expect-gcc: -Wuse-after-free
// expect-clang: clean
#include <engset.h>
typedef struct {
    int x;
} frame;
ES_STRUCT(frame, x);
void f(es_chan_out(frame *) out)
{
    frame *mine = es_new(frame);
    es_free(es_chan_give(out, mine));
    es_free(es_chan_give(out, mine)); /* here */
}
