// expect-gcc: -Wfree-nonheap-object
// expect-clang: clean
#include <engset.h>
typedef struct {
    int x;
} frame;
ES_STRUCT(frame, x);
void f(es_chan_out(frame *) out)
{
    frame mine = {1};
    es_free(es_chan_give(out, &mine)); /* here */
}
