/* deferred_free.c - replaces free() and realloc() in the global offset table of a module. The program keeps
 * its allocator, and a module needs no flag for it. */
#include "upgrade/convert/deferred_free.h"

#include <dlfcn.h>
#include <link.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "behaviour/move.h"
#include "proc/libc/free_checks.h"

/* A strong reference would pull glibc's allocator into a static program that has its own. Only there can it be
 * NULL, and a module of such a program does not use the program's allocator. */
#pragma weak malloc_usable_size

/* Each ends with a jump, so that a fault in libc has the module as its caller. */
static ESI_CHECK_CODE void deferred_free(void *memory)
{
    esi_check_block(memory);
    if (memory && esi_move_is_preparing())
        esi_move_free_at_commit(memory);
    else
        free(memory);
}

static ESI_CHECK_CODE void *deferred_realloc(void *memory, size_t size)
{
    esi_check_block(memory);
    if (!memory || !esi_move_is_preparing())
        return realloc(memory, size);
    const size_t old_size = malloc_usable_size(memory);
    void *copy = malloc(size);
    if (copy) {
        memcpy(copy, memory, size < old_size ? size : old_size);
        esi_move_free_at_commit(memory);
    }
    return copy;
}

void esi_deferred_free_install(void *handle)
{
    static const struct esi_import imports[] = {
        {.name = "free",
         .replacement = (esi_function *)deferred_free,
         .instead_of = (esi_function *)esi_checked_free},
        {.name = "realloc",
         .replacement = (esi_function *)deferred_realloc,
         .instead_of = (esi_function *)esi_checked_realloc},
        {.name = NULL},
    };
    struct link_map *map;
    if (!malloc_usable_size || dlinfo(handle, RTLD_DI_LINKMAP, (void *)&map) != 0)
        return;
    const uint32_t before = esi_uninterrupted_begin();
    (void)esi_imports_redirect(map, imports); /* the module's mark has logged that already */
    esi_uninterrupted_end(before);
}
