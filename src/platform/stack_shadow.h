/* platform/stack_shadow.h - gives the shadow of stacks back to the kernel, in a guarded build.
 *
 * The page that has the shadow of a stack's top usually has that of a part of the guard above too. No frame lies
 * there, so the whole page belongs to the stack. */
#ifndef PLATFORM_STACK_SHADOW_H
#define PLATFORM_STACK_SHADOW_H

#include <sys/param.h>
#include <unistd.h>
#include "base/shadow.h"
#include "base/shadow_address.h"
#include "platform/stack.h"

/* Returns the first address in a guard whose shadow begins a page, or else the beginning of the reserve. */
static inline uintptr_t esi_stack_shadow_border(const char *guard_low)
{
    const uintptr_t span = ESI_GRANULE * (uintptr_t)getpagesize();
    const uintptr_t distance = (span - (uintptr_t)guard_low % span) % span;
    return (uintptr_t)guard_low + MIN(distance, ESI_STACK_GUARD - ESI_STACK_RESERVE);
}

/* Clears the shadow of the adjacent stacks from `first` to `last`, and releases its pages by one system call. It
 * does nothing in a plain build. Only their owner. */
static inline void esi_stack_shadow_release(const struct esi_stack *first, const struct esi_stack *last)
{
    const char *end = last->guard_low + ESI_STACK_GUARD + ((size_t)ESI_STACK_MIN << last->size_class);
    if (esi_shadow_is_on())
        esi_shadow.release(esi_stack_shadow_border(first->guard_low), esi_stack_shadow_border(end));
}

#endif
