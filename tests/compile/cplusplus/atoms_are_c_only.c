// expect: ES_ATOMS is C only
// flags: -x c++ -std=c++17
#include <engset.h>
ES_ATOMS(ping, pong); /* here */
