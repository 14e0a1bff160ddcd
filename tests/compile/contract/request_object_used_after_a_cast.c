// row: an object is read: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include <engset.h>
#include "screen.h"
void draw(es_pid server, page *drawn);
void draw(es_pid server, page *drawn)
{
    (void)screen_draw(server, drawn);
    drawn->lines = 1; /* here */
}
