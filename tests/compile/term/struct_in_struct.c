// expect: write a struct as ES_NESTED\(its type, inner\)
#include <engset.h>
typedef struct {
    struct {
        int x;
    } inner;
} frame;
ES_STRUCT(frame, inner); /* here */
