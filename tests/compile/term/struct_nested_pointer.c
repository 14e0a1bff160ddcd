// expect: inner.?' has a type that cannot be sent
#include <engset.h>
typedef struct {
    int x;
} point;
ES_STRUCT(point, x);
typedef struct {
    point *inner;
} frame;
ES_STRUCT(frame, ES_NESTED(point, inner)); /* here */
