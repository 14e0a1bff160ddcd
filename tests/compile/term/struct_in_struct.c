// expect: [Gg]eneric
#include <engset.h>
typedef struct {
    struct {
        int x;
    } inner;
} frame;
ES_STRUCT(frame, inner); /* here */
