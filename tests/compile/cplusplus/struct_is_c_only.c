// expect: ES_STRUCT is C only
// flags: -x c++ -std=c++20
#include <engset.h>
struct point { int x; };
ES_STRUCT(point, x); /* here */
