/* base/abort.c - ends the OS process, also where abort() is redirected. */
#include "base/abort.h"

#include <stdlib.h>

void (*esi_abort_original)(void);

void esi_abort_node(void)
{
    if (esi_abort_original)
        esi_abort_original();
    abort();
}
