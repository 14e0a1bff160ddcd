/* guarded/roots.c - finds the writable segments by the loader's list, and the live blocks and the pool's chunks by the
 * shadow. */
#include "guarded/roots.h"

#include <fcntl.h>
#include <sys/param.h>
#include "guarded/chunks.h"
#include "guarded/regions.h"
#include "platform/bare.h"
#include "platform/dso.h"

enum { WORD_BYTES = sizeof(uintptr_t), PAGE_BYTES_MIN = 4096, COPY_BYTES = 64 << 10, STEP_BYTES = 1 << 20 };
enum { BLOCK_COST_BYTES = 128 }; /* finding a block takes as long as reading so much */

/* The program may have protected a whole page of a block or an array, as the guard of a coroutine's stack. So each range
 * that can hold one is copied through a pipe. A system call filter may forbid process_vm_readv(). */
static int pipe_fds[2];

bool esi_roots_open(void)
{
    return syscall(SYS_pipe2, pipe_fds, O_CLOEXEC | O_NONBLOCK) == 0;
}

void esi_roots_close(void)
{
    for (int i = 0; i < 2; i++)
        (void)ESI_BARE_CLOSE(pipe_fds[i]); /* it is closed whatever the result */
}

/* Returns how many bytes it has copied; 0: the first page is not readable. A pipe drops a chunk that ends in such a
 * page, so the first chunk ends at a page boundary. */
static size_t pipe_copy(void *to, uintptr_t low, uintptr_t high)
{
    const size_t limit = low % PAGE_BYTES_MIN ? PAGE_BYTES_MIN - low % PAGE_BYTES_MIN : COPY_BYTES;
    const long written = syscall(SYS_write, pipe_fds[1], low, MIN(high - low, limit));
    const long copied = written > 0 ? syscall(SYS_read, pipe_fds[0], to, written) : 0;
    return (size_t)MAX(copied, 0);
}

/* Only this thread writes the count. relaxed: others take it as a hint. */
static void search_count(struct esi_search *search, size_t bytes)
{
    const int64_t before = atomic_load_explicit(&search->work_bytes, memory_order_relaxed);
    atomic_store_explicit(&search->work_bytes, before + (int64_t)bytes, memory_order_relaxed);
}

static bool search_continues(struct esi_search *search)
{
    search->is_cancelled = search->is_cancelled || search->must_stop();
    return !search->is_cancelled;
}

void esi_roots_visit_range(struct esi_search *search, uintptr_t low, uintptr_t high)
{
    static uintptr_t copy[COPY_BYTES / WORD_BYTES];
    low = MIN(esi_granule_up(low), high);
    if (high < low + PAGE_BYTES_MIN) {
        search->visit((const uintptr_t *)low, (high - low) / WORD_BYTES);
        search_count(search, high - low + BLOCK_COST_BYTES);
        return;
    }
    while (low + WORD_BYTES <= high && search_continues(search)) {
        const size_t bytes = pipe_copy(copy, low, high);
        search->visit(copy, bytes / WORD_BYTES);
        search_count(search, bytes);
        low += bytes > 0 ? bytes : PAGE_BYTES_MIN - low % PAGE_BYTES_MIN;
    }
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
            esi_roots_visit_range(search, low, low + segment->p_memsz);
    }
    return false;
}

/* Neither the header nor the shadow alone bounds a block: another thread may be making or resizing it. The left red zone
 * of a block that is being made may seem to end early, and the word before that end is readable. */
static void search_block(struct esi_search *search, uintptr_t start)
{
    const volatile uint8_t *shadow = esi_shadow_of(start);
    const size_t count = esi_heap_size((const void *)start) / ESI_GRANULE;
    size_t end = 0;
    while (end < count && shadow[end] == ESI_POISON_MESSAGE_HEADER)
        end++;
    do {
        const size_t first = end, limit = MIN(count, first + STEP_BYTES / ESI_GRANULE);
        while (end < limit && shadow[end] == 0)
            end++;
        esi_roots_visit_range(search, start + first * ESI_GRANULE, start + end * ESI_GRANULE);
    } while (end < count && shadow[end] == 0 && !search->is_cancelled);
}

/* A left red zone ends where a block begins. A freed block has no allowed bytes there. */
static void search_region(struct esi_search *search, uintptr_t low)
{
    const uint8_t *shadow = esi_shadow_of(low);
    const size_t count = MIN((size_t)1 << ESI_REGION_BITS, esi_shadow_reach(low)) / ESI_GRANULE;
    search_count(search, count);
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

/* A chunk may be unmapped at any time, but so large a range is read through the pipe. */
static void search_chunks(struct esi_search *search, uintptr_t low)
{
    const uintptr_t high = low + MIN((size_t)1 << ESI_REGION_BITS, esi_shadow_reach(low));
    for (uintptr_t at = low; at < high; at += ESI_POOL_CHUNK_BYTES)
        if (esi_chunk_begins_at(at))
            esi_roots_visit_range(search, at, at + ESI_POOL_CHUNK_BYTES);
}

void esi_roots_visit(struct esi_search *search)
{
    esi_dso_find(search_module, search, NULL);
    for (uintptr_t low = 0; esi_regions_find(&low) && search_continues(search);
         low += (uintptr_t)1 << ESI_REGION_BITS) {
        search_region(search, low);
        search_chunks(search, low);
    }
}
