// all: silent
#include "frame.h"
struct box { frame *held; };
void f(es_pid to, struct box *box, bool is_far);
void f(es_pid to, struct box *box, bool is_far)
{
    for (int i = 0; i < 3; i++) {
        frame *m = es_new(frame);
        m->length += i + m->bytes[1]; /* it is zeroed */
        if (is_far)
            es_give(to, m);
        else
            es_free(m);
    }
    es_move(to, box->held);
    box->held = es_new(frame);
}
