// expect: 'link'
#include <engset.h>
#include <unistd.h>
ES_ATOMS(link); /* here */
