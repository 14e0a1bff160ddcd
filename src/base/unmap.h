/* base/unmap.h - gives memory from mmap(2) back. */
#ifndef BASE_UNMAP_H
#define BASE_UNMAP_H

#include <errno.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>
#include "base/assert.h"

/* As munmap(2), for whole pages that are no longer in use. The kernel joins adjacent mappings to one.
 * Unmapping a part in the middle splits a mapping in two, which vm.max_map_count may not allow. In that case
 * only the pages are freed, and the addresses stay reserved. Any thread. */
static inline void esi_unmap(void *memory, size_t bytes)
{
    int before = errno;
    if (munmap(memory, bytes) != 0) {
        esi_assert(errno == ENOMEM);
        /* fails if the program has locked its memory: the pages then stay */
        (void)madvise(memory, bytes, MADV_DONTNEED);
        errno = before;
    }
}

/* Frees the whole pages between `from` and `to`, of a private anonymous mapping. They then read as zeros,
 * which takes no memory. They stay as they are if the program has locked its memory. Any thread. */
static inline void esi_release_pages(void *from, void *to)
{
    const uintptr_t mask = (uintptr_t)getpagesize() - 1;
    const uintptr_t first = ((uintptr_t)from + mask) & ~mask, end = (uintptr_t)to & ~mask;
    if (first < end)
        (void)madvise((void *)first, end - first, MADV_DONTNEED); /* at worst the pages stay */
}

#endif
