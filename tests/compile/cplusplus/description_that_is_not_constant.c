// expect: constant initializer
// flags: -x c++ -std=c++20
#include <engset.h>
const char *version();
ES_APPLICATION(hello, .version = version()); /* here */
