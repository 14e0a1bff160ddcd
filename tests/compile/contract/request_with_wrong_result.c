// row: a message is sent in: -Wincompatible-pointer-types
// gcc -fanalyzer: -Wincompatible-pointer-types
#include <engset.h>
#include "screen.h"
int total_of(es_pid server);
int total_of(es_pid server)
{
    int total;
    return screen_add(server, 1, 1000, &total) == ES_OK ? total : 0; /* here */
}
