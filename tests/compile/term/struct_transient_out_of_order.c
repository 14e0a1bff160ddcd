// expect: a field before .?'timer.?' is missing, or the order differs
#include <engset.h>
typedef struct {
    int64_t seats;
    es_ref timer;
} room;
ES_STRUCT(room, ES_TRANSIENT(timer), seats); /* here */
