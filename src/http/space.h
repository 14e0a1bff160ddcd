/* http/space.h - memory for a body and for what is parsed from it. The limit of the body bounds it, so it does not
 * count for the handler's memory limit. */
#ifndef HTTP_SPACE_H
#define HTTP_SPACE_H

#include <engset/memory.h>
#include "listener/handler_control.h"

/* As es_realloc(), which holds both blocks for a moment. */
static inline void *esi_http_resize(void *block, size_t old_bytes, size_t new_bytes)
{
    enum { OVERHEAD_BYTES = 128 };
    esi_handler_raise_memory_limit((int64_t)new_bytes + (block ? 0 : OVERHEAD_BYTES));
    block = es_realloc(block, new_bytes);
    if (old_bytes)
        esi_handler_raise_memory_limit(-(int64_t)old_bytes);
    return block;
}

#endif
