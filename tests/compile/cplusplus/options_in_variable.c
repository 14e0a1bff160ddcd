// expect: lasts only until the end of its statement
// flags: -x c++ -std=c++20
#include <engset.h>
void run()
{
    const es_spawn_options *options = ES_WITH(.link = true); /* here */
    es_spawn_opt(options, [] {});
}
