// expect: 'publish'
// lines: 25
#include <engset.h>
ES_ATOMS(ok, publish);
typedef struct {
    int id, qos, flags;
} publish; /* here */
ES_STRUCT(publish, id, qos, flags);
