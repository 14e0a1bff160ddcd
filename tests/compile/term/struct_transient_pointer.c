// expect: cache.?' is a pointer
#include <engset.h>
typedef struct {
    char *cache;
} room;
ES_STRUCT(room, ES_TRANSIENT(cache)); /* here */
