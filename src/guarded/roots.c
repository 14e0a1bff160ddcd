/* guarded/roots.c - finds the writable segments by the loader's list, and the live blocks by the shadow. */
#include "guarded/roots.h"

#include <errno.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>
#include "guarded/heap.h"
#include "guarded/regions.h"
#include "platform/dso.h"

enum { WORD_BYTES = sizeof(uintptr_t), PAGE_BYTES_MIN = 4096, COPY_BYTES = 64 << 10 };

/* The program may have protected a whole page of a block or an array, as the guard of a coroutine's stack. So the kernel
 * copies each range that can hold one. Where it rejects that call, the range is read directly. */
void esi_roots_visit_range(uintptr_t low, uintptr_t high, esi_words_visitor *visit)
{
    static uintptr_t copy[COPY_BYTES / WORD_BYTES];
    low = esi_granule_up(low);
    const bool may_be_protected = high >= low + PAGE_BYTES_MIN;
    while (may_be_protected && low + WORD_BYTES <= high) {
        const struct iovec from = {(void *)low, MIN(high - low, sizeof copy)}, to = {copy, sizeof copy};
        const ssize_t bytes = process_vm_readv(getpid(), &to, 1, &from, 1, 0);
        if (bytes < 0 && errno != EFAULT)
            break;
        visit(copy, bytes > 0 ? (size_t)bytes / WORD_BYTES : 0);
        low += bytes > 0 ? (size_t)bytes : PAGE_BYTES_MIN - low % PAGE_BYTES_MIN;
    }
    if (low < high)
        visit((const uintptr_t *)low, (high - low) / WORD_BYTES);
}

struct search {
    esi_words_visitor *visit;
    size_t bytes;
};

static void search_range(struct search *search, uintptr_t low, uintptr_t high)
{
    esi_roots_visit_range(low, high, search->visit);
    search->bytes += high - low;
}

/* Our own two libraries have large tables, and none of the program's pointers. */
static bool search_module(const struct esi_dso *dso, void *search)
{
    if (esi_dso_holds(dso, &esi_runtime) || esi_dso_holds(dso, (const void *)esi_runtime.fail))
        return false;
    for (int i = 0; i < dso->segment_count; i++) {
        const ElfW(Phdr) *segment = &dso->segments[i];
        const uintptr_t low = dso->base + segment->p_vaddr;
        if (segment->p_type == PT_LOAD && (segment->p_flags & PF_W))
            search_range(search, low, low + segment->p_memsz);
    }
    return false;
}

/* Neither the header nor the shadow alone bounds a block: another thread may be making or resizing it. The left red zone
 * of a block that is being made may seem to end early, and the word before that end is readable. */
static void search_block(struct search *search, uintptr_t start)
{
    const volatile uint8_t *shadow = esi_shadow_of(start);
    const size_t count = esi_heap_size((const void *)start) / ESI_GRANULE;
    size_t first = 0;
    while (first < count && shadow[first] == ESI_POISON_MESSAGE_HEADER)
        first++;
    size_t end = first;
    while (end < count && shadow[end] == 0)
        end++;
    search_range(search, start + first * ESI_GRANULE, start + end * ESI_GRANULE);
}

/* A left red zone ends where a block begins. A freed block has no allowed bytes there. */
static void search_region(struct search *search, uintptr_t low)
{
    const uint8_t *shadow = esi_shadow_of(low);
    const size_t count = MIN((size_t)1 << ESI_REGION_BITS, esi_shadow_reach(low)) / ESI_GRANULE;
    for (const uint8_t *at = shadow;
         (at = memchr(at, ESI_POISON_HEAP_LEFT, count - (size_t)(at - shadow)));) {
        while (*at == ESI_POISON_HEAP_LEFT)
            at++;
        atomic_thread_fence(
            memory_order_acquire); /* pairs with the fence in esi_heap_alloc(): I5 of block.h */
        search_block(search, low + (size_t)(at - shadow) * ESI_GRANULE);
        if (at >= shadow + count)
            return;
    }
}

size_t esi_roots_visit(esi_words_visitor *visit)
{
    struct search search = {visit, 0};
    esi_dso_find(search_module, &search, NULL);
    for (uintptr_t low = 0; esi_regions_find(&low); low += (uintptr_t)1 << ESI_REGION_BITS)
        search_region(&search, low);
    return search.bytes;
}
