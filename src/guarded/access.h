/* guarded/access.h - checks an access against the shadow before it happens. */
#ifndef GUARDED_ACCESS_H
#define GUARDED_ACCESS_H

#include "guarded/shadow.h"

/* Ends the calling process, or the node (proc/fault/guarded.h). Call from: a check. */
__attribute__((noreturn, cold)) void esi_access_fail(uintptr_t address, size_t bytes, bool is_write);

/* Each returns only if the access is allowed, or if `address` has no shadow: then the access itself faults. */
void esi_access_check(uintptr_t address, size_t bytes, bool is_write);

ESI_CHECK_INLINE void esi_access_check_here(uintptr_t address, size_t bytes, bool is_write)
{
    const size_t reach = esi_shadow_reach(address);
    if (reach > 0 && (bytes > reach || esi_shadow_allowed(address, bytes) < bytes))
        esi_access_fail(address, bytes, is_write);
}

/* Returns how many of the `bytes_max` at `address` may be used. */
size_t esi_access_room(uintptr_t address, size_t bytes_max);

/* The size of `count` items; SIZE_MAX if that overflows. */
ESI_CHECK_INLINE size_t esi_access_bytes(size_t count, size_t item_bytes)
{
    size_t bytes;
    return __builtin_mul_overflow(count, item_bytes, &bytes) ? SIZE_MAX : bytes;
}

#endif
