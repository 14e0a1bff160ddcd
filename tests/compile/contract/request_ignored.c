// row: the next state: -Wunused-result
// gcc -fanalyzer: -Wunused-result
// clang --analyze: silent
#include <engset.h>
#include "screen.h"
void clear(es_pid server);
void clear(es_pid server)
{
    screen_clear(server, 1000); /* here */
}
