// gcc: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Werror=use-after-free
// clang: silent
// clang --analyze: .*unix.Malloc
#include <engset.h>
#include "screen.h"
void draw(es_pid server, page *drawn);
void draw(es_pid server, page *drawn)
{
    (void)screen_draw(server, drawn);
    drawn->lines = 1;
}
