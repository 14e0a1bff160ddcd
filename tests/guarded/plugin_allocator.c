/* plugin_allocator.c - an allocator that a plugin brings with it. */
#include <stdlib.h>

static _Alignas(16) char arena[64];

void *malloc(size_t bytes)
{
    return bytes <= sizeof arena ? arena : NULL;
}

void free(void *block)
{
    (void)block;
}
