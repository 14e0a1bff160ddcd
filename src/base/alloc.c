/* base/alloc.c - malloc, with failures that a test can request. */
#include <errno.h>
#include <stdlib.h>
#include "base/alloc.h"
#include "base/fail.h"

/* Sets errno as malloc does. */
static inline bool alloc_must_fail(void)
{
    if (!esi_fail_is_armed() || !esi_fail_injection())
        return false;
    errno = ENOMEM;
    return true;
}

void *esi_alloc(size_t bytes)
{
    if (alloc_must_fail())
        return NULL;
    return malloc(bytes ? bytes : 1);
}

void *esi_alloc_zeroed(size_t count, size_t bytes)
{
    if (alloc_must_fail())
        return NULL;
    size_t all;
    /* calloc would fail too, but sanitizers end the program there */
    if (__builtin_mul_overflow(count, bytes, &all))
        return NULL;
    return calloc(1, all ? all : 1);
}

void *esi_realloc(void *memory, size_t bytes)
{
    if (alloc_must_fail())
        return NULL;
    return realloc(memory, bytes ? bytes : 1);
}

void esi_free(void *memory)
{
    free(memory);
}
