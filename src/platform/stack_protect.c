/* platform/stack_protect.c - changes the protection of the used pages of a stopped stack. */
#include "platform/stack_protect.h"

#include <sys/mman.h>
#include <unistd.h>
#include "base/assert.h"
#include "platform/asan.h"
#include "platform/stack_announce.h"
#include "platform/stack_guard.h"

#ifndef MADV_GUARD_INSTALL
#define MADV_GUARD_INSTALL 102
#endif

struct pages {
    char *low;
    size_t bytes;
    bool is_whole_stack; /* always so for the default stack where a page has 64 KiB */
};

static struct pages pages_in_use(const struct esi_stack *stack, const void *sp)
{
    const uintptr_t mask = (uintptr_t)getpagesize() - 1;
    const uintptr_t low = (uintptr_t)sp & ~mask;
    const uintptr_t end = ((uintptr_t)stack->high + mask) & ~mask;
    return (struct pages){(char *)low, end - low, low == (uintptr_t)stack->low};
}

/* This needs no further mapping. But others may have used up a limit of memory since the pages were writable.
 * Without its stack the process can neither run nor end. */
static void pages_open(struct pages pages, enum esi_guard_kind closed_by)
{
    if (!esi_guard_open(pages.low, pages.bytes, closed_by))
        esi_panic(__FILE__, __LINE__,
                  "no memory for the stack of a hibernated process: see RLIMIT_DATA (ulimit -d)");
}

bool esi_stack_forbid_writes(const struct esi_stack *stack, const void *sp)
{
    const struct pages pages = pages_in_use(stack, sp);
    if (stack->is_reserve_open)
        return false;
    if (mprotect(pages.low, pages.bytes, PROT_READ) == 0)
        return true;
    (void)mprotect(pages.low, pages.bytes, PROT_READ | PROT_WRITE); /* a part may have changed */
    return false;
}

void esi_stack_allow_writes(const struct esi_stack *stack, const void *sp)
{
    pages_open(pages_in_use(stack, sp), ESI_GUARD_MPROTECT);
}

static bool pages_discard_by_advice(struct pages pages)
{
    const bool is_done = madvise(pages.low, pages.bytes, MADV_GUARD_INSTALL) == 0;
    if (!is_done) /* some pages may have got their guard */
        pages_open(pages, ESI_GUARD_MADVISE);
    pages_open(pages, ESI_GUARD_MPROTECT); /* the mapping is one piece again */
    return is_done;
}

static void pages_reopen_by_mprotect(struct pages pages)
{
    pages_open(pages, ESI_GUARD_MPROTECT);
    if (pages.is_whole_stack) /* if this fails, an open reserve costs a mapping */
        (void)madvise(pages.low, pages.bytes, MADV_NORMAL);
}

/* A whole stack would merge with both guards, and there might be no mapping left to bring it back. The kernel
 * does not merge mappings whose advice differs. */
static bool pages_discard_by_mprotect(struct pages pages)
{
    const bool keeps_mapping = !pages.is_whole_stack || madvise(pages.low, pages.bytes, MADV_RANDOM) == 0;
    if (!keeps_mapping || mprotect(pages.low, pages.bytes, PROT_NONE) != 0) {
        pages_reopen_by_mprotect(pages);
        return false;
    }
    (void)madvise(pages.low, pages.bytes, MADV_DONTNEED); /* locked pages stay, as the program asked */
    return true;
}

/* LeakSanitizer must not read a guard. */
static void stack_show_to_leak_check(const struct esi_stack *stack, bool is_shown)
{
#if ESI_ASAN
    if (is_shown)
        __lsan_register_root_region(stack->low, esi_stack_usable_bytes(stack));
    else
        __lsan_unregister_root_region(stack->low, esi_stack_usable_bytes(stack));
#else
    esi_asan_show(stack->guard_low + ESI_STACK_GUARD, stack->high, is_shown);
#endif
}

bool esi_stack_discard(const struct esi_stack *stack, const void *sp)
{
    const struct pages pages = pages_in_use(stack, sp);
    stack_show_to_leak_check(stack, false);
    const bool is_done = esi_stack_guard_kind() == ESI_GUARD_MADVISE ? pages_discard_by_advice(pages)
                                                                     : pages_discard_by_mprotect(pages);
    if (!is_done)
        stack_show_to_leak_check(stack, true);
    return is_done;
}

bool esi_stack_try_reopen(const struct esi_stack *stack, const void *sp)
{
    const struct pages pages = pages_in_use(stack, sp);
    if (!esi_guard_open(pages.low, pages.bytes, esi_stack_guard_kind()))
        return false;
    esi_stack_reopen(stack, sp); /* it cannot fail now */
    return true;
}

void esi_stack_reopen(const struct esi_stack *stack, const void *sp)
{
    const struct pages pages = pages_in_use(stack, sp);
    if (esi_stack_guard_kind() == ESI_GUARD_MADVISE)
        pages_open(pages, ESI_GUARD_MADVISE);
    else
        pages_reopen_by_mprotect(pages);
    stack_show_to_leak_check(stack, true);
}
