// expect: keep objects with a constructor or a destructor behind a pointer
// flags: -x c++ -std=c++20
#include <engset.h>
struct counter { int total = 5; };
ES_SERVER(counter_server, counter); /* here */
