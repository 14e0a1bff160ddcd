/* proc/libc/free_checks.h - replaces free() and realloc() by functions that refuse an address on the calling
 * process's stack.
 *
 * glibc would take the words before it for a block's header. It may abort, or accept the block and hand it to
 * another process. */
#ifndef PROC_LIBC_FREE_CHECKS_H
#define PROC_LIBC_FREE_CHECKS_H

#include "platform/imports.h"
#include "platform/stack.h"
#include "proc/libc/check.h"

extern const struct esi_import esi_free_imports[];

/* Two of the replacements, for a table that takes their place. Do not call them. */
void esi_checked_free(void *block);
void *esi_checked_realloc(void *block, size_t size);

/* Neither returns if `block` is on the stack of the calling process. Most blocks are farther from the stack
 * pointer than any stack is large. */
void esi_check_not_on_stack(const void *block);
ESI_CHECK_INLINE void esi_check_block(const void *block)
{
    const uintptr_t sp = (uintptr_t)__builtin_dwarf_cfa();
    const size_t reach = atomic_load_explicit(&esi_stack_largest_bytes, memory_order_relaxed);
    if (__builtin_expect((uintptr_t)block - sp + reach < 2 * reach, 0))
        esi_check_not_on_stack(block);
}

#endif
