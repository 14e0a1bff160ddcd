// expect: ES_MAIN is C only
// flags: -x c++ -std=c++17
#include <engset.h>
ES_MAIN(args) /* here */
{
    return;
}
