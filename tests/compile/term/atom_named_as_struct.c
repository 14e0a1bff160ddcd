// expect: an atom has the name of a type
// lines: 25
#include <engset.h>
typedef struct {
    int id;
} publish;
ES_ATOMS(ok, publish); /* here */
