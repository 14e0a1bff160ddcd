// expect: .
#include <engset.h>
ES_ATOMS(int); /* here */
