/* proc/affinity/errno_search.c - compares each word of a stack with the two addresses.
 *
 * The frames cannot tell where a compiler has kept one. So the search reads all words, and skips with vector
 * instructions the chunks in which none is near. */
#include "proc/affinity/errno_search.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <sys/param.h>
#include "platform/valgrind.h"
#include "proc/fault/panic.h"
#include "proc/schedule/worker.h"

enum { CHUNK_WORDS = 256 };

typedef uint32_t __attribute__((may_alias)) half_word;

/* From errno to h_errno, the same in each thread. Comparing distances leaves no address on the stack for the next
 * search to find. */
static uintptr_t h_errno_distance;
static bool has_valgrind, has_avx2;

__attribute__((constructor(101))) static void search_init(void)
{
    h_errno_distance = (uintptr_t)__h_errno_location() - (uintptr_t)__errno_location();
    has_valgrind = esi_valgrind_make_defined(&h_errno_distance, sizeof h_errno_distance);
#if defined(__x86_64__)
    __builtin_cpu_init();
    has_avx2 = __builtin_cpu_supports("avx2");
#endif
}

/* Without sanitizers, here and below: the words may lie in red zones. */
#define UNCHECKED __attribute__((no_sanitize("address", "thread")))

/* Returns the least sum of `shift` and a half of a word, modulo 2^32. Compilers vectorise this loop. */
static inline __attribute__((always_inline)) UNCHECKED uint32_t chunk_find_nearest(const uintptr_t *chunk,
                                                                                   uint32_t shift)
{
    const half_word *halves = (const half_word *)chunk;
    uint32_t least = UINT32_MAX;
#pragma GCC unroll 16
    for (size_t i = 0; i < CHUNK_WORDS * sizeof *chunk / sizeof *halves; i++)
        least = MIN(least, halves[i] + shift);
    return least;
}

#if defined(__x86_64__)
__attribute__((target("avx2")))
#endif
static __attribute__((noinline)) UNCHECKED uint32_t
chunk_find_nearest_avx2(const uintptr_t *chunk, uint32_t shift)
{
    return chunk_find_nearest(chunk, shift);
}

/* False: no word of the chunk lies between the two addresses. memcheck would report the words that were never
 * written. */
static inline UNCHECKED bool chunk_may_match(const uintptr_t *chunk, const struct esi_worker *w)
{
    if (has_valgrind)
        return true;
    const intptr_t distance = (intptr_t)h_errno_distance;
    const uint32_t shift = 0 - (uint32_t)(uintptr_t)w->errno_address - (uint32_t)MIN(distance, 0);
    const uint32_t least =
        has_avx2 ? chunk_find_nearest_avx2(chunk, shift) : chunk_find_nearest(chunk, shift);
    return least <= (uintptr_t)labs(distance);
}

static inline UNCHECKED bool words_match(const uintptr_t *word, const uintptr_t *end,
                                         const struct esi_worker *w)
{
    for (; word < end; word++) {
        uintptr_t distance = *word - (uintptr_t)w->errno_address;
        if (has_valgrind)
            esi_valgrind_make_defined(&distance, sizeof distance); /* it may never have been written */
        if (distance == 0 || distance == h_errno_distance)
            return true;
    }
    return false;
}

static __attribute__((noinline)) UNCHECKED bool search_stack(const struct esi_worker *w,
                                                             struct esi_stack_span stack)
{
    const uintptr_t sp = (uintptr_t)__builtin_dwarf_cfa();
    if (sp < stack.low || sp >= stack.high) /* a coroutine of the program */
        return true;
    const uintptr_t *word = (const uintptr_t *)sp, *end = (const uintptr_t *)stack.high;
    for (; end - word >= CHUNK_WORDS; word += CHUNK_WORDS) {
        if (chunk_may_match(word, w) && words_match(word, word + CHUNK_WORDS, w))
            return true;
    }
    return words_match(word, end, w);
}

/* Stores all registers that its callers keep in its own frame. */
__attribute__((noinline)) bool esi_errno_search(const struct esi_worker *w, const struct esi_process *self)
{
    __builtin_unwind_init();
    if (self->extra && self->extra->is_on_big_stack) /* it has a second stack */
        return true;
    const bool is_found = search_stack(w, esi_span_of(self));
    __asm__ volatile("" ::: "memory"); /* no tail call */
    return is_found;
}
