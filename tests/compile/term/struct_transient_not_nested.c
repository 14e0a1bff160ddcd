// expect: write a struct as ES_NESTED\(its type, inner\)
#include <engset.h>
typedef struct {
    struct {
        int x;
    } inner;
} room;
ES_STRUCT(room, ES_TRANSIENT(inner)); /* here */
