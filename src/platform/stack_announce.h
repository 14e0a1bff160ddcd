/* platform/stack_announce.h - tells the sanitizers and valgrind about a stack's memory.
 *
 * For stack.c and fiber.c.
 * It does nothing in a plain build outside valgrind, unless the program has AddressSanitizer (asan.h).
 *   valgrind              knows the bounds, from when a stack is made until its pages are given back
 *   AddressSanitizer      faults on the frames nearest the top of a closed stack
 *   LeakSanitizer         looks for pointers in open ones
 *   a guarded build       has red zones in the frames, which must go with them
 *   ThreadSanitizer       has a fiber for each warm stack, made when first needed because it is expensive */
#ifndef PLATFORM_STACK_ANNOUNCE_H
#define PLATFORM_STACK_ANNOUNCE_H

#include "base/shadow.h"
#include "platform/asan.h"
#include "platform/stack.h"
#include "platform/valgrind.h"

#if ESI_ASAN
#include <sanitizer/asan_interface.h>
#include <sanitizer/lsan_interface.h>
#endif
#if ESI_TSAN
#include <sanitizer/tsan_interface.h>
#endif

#if ESI_ASAN
/* AddressSanitizer's marks for so much memory take one page. Below the first such part, marks are written
 * only where they change, since most of a stack is never used. Writing all of them would take longer than all
 * else that a short process does. */
#define MARKED_BYTES ((size_t)32 << 10)

static inline char *esi_stack_marked_part(const struct esi_stack *stack, char *end)
{
    return (size_t)(end - stack->low) > MARKED_BYTES ? end - MARKED_BYTES : stack->low;
}

static inline void esi_stack_unpoison(struct esi_stack *stack)
{
    for (char *end = stack->high, *part; end > stack->low; end = part) {
        part = esi_stack_marked_part(stack, end);
        if (end == stack->high || __asan_region_is_poisoned(part, (size_t)(end - part)))
            __asan_unpoison_memory_region(part, (size_t)(end - part));
    }
}
#endif

static inline size_t esi_stack_usable_bytes(const struct esi_stack *stack)
{
    return (size_t)(stack->high - stack->low);
}

/* Discards what was on the stack; its memory may be written again. */
static inline void esi_stack_announce_fresh(struct esi_stack *stack)
{
    if (__builtin_expect(stack->is_checked, 0)) {
        (void)esi_valgrind_request(ESI_VALGRIND_MAKE_UNDEFINED, (uintptr_t)stack->low,
                                   esi_stack_usable_bytes(stack));
        esi_asan_clear(stack->low, stack->high);
    }
#if ESI_ASAN
    esi_stack_unpoison(stack);
#endif
}

/* The frames on the stack will never return. */
static inline void esi_stack_announce_left(const struct esi_stack *stack)
{
    if (esi_shadow_is_on())
        esi_shadow.clear((uintptr_t)stack->low, (uintptr_t)stack->high);
}

/* The descriptor has just been written. */
static inline void esi_stack_announce_cut(struct esi_stack *stack)
{
    stack->is_checked = esi_valgrind_make_defined(&stack->magic, sizeof stack->magic) || esi_asan_is_served();
    stack->valgrind_id = (unsigned)esi_valgrind_request(ESI_VALGRIND_STACK_REGISTER, (uintptr_t)stack->low,
                                                        (uintptr_t)stack->high);
}

static inline void esi_stack_announce_opened(struct esi_stack *stack)
{
    esi_stack_announce_fresh(stack);
    if (__builtin_expect(stack->is_checked, 0))
        esi_asan_show(stack->low, stack->high, true); /* until esi_stack_close() */
#if ESI_ASAN
    __lsan_register_root_region(stack->low, esi_stack_usable_bytes(stack));
#endif
}

/* The open stack began at `old_low` until now. Async-signal-safe. */
static inline void esi_stack_announce_resized(struct esi_stack *stack, char *old_low)
{
    (void)esi_valgrind_request(ESI_VALGRIND_STACK_DEREGISTER, stack->valgrind_id, 0);
    esi_stack_announce_cut(stack);
    const char *reserve = old_low < stack->low ? old_low : stack->low;
    esi_asan_clear(reserve, reserve + ESI_STACK_RESERVE);
#if ESI_ASAN
    __asan_unpoison_memory_region(reserve, ESI_STACK_RESERVE);
#endif
}

static inline void esi_stack_announce_closed(struct esi_stack *stack)
{
    (void)stack;
#if ESI_ASAN
    __lsan_unregister_root_region(stack->low, esi_stack_usable_bytes(stack));
    char *top = esi_stack_marked_part(stack, stack->high);
    __asan_poison_memory_region(top, (size_t)(stack->high - top));
#endif
}

/* Call before the stack's pages are given back. */
static inline void esi_stack_announce_cooled(struct esi_stack *stack)
{
    esi_stack_announce_fresh(stack);
#if ESI_TSAN
    if (stack->tsan_fiber)
        __tsan_destroy_fiber(stack->tsan_fiber);
#endif
    (void)esi_valgrind_request(ESI_VALGRIND_STACK_DEREGISTER, stack->valgrind_id, 0);
}

#endif
