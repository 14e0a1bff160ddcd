/* guarded/access.h - checks an access against the shadow before it happens. */
#ifndef GUARDED_ACCESS_H
#define GUARDED_ACCESS_H

#include "guarded/shadow.h"

/* Ends the calling process, or the node (proc/fault/guarded.h). Call from: a check. */
__attribute__((noreturn, cold)) void esi_access_fail(uintptr_t address, size_t bytes, bool is_write);

/* Each returns only if the access is allowed, or if `address` has no shadow: then the access itself faults. */
void esi_access_check_all(uintptr_t address, size_t bytes, bool is_write);

/* Is the range short, and allowed? It has at most one granule between its ends, and no red zone is that short. */
ESI_CHECK_INLINE bool esi_access_is_plainly_allowed(uintptr_t address, size_t bytes)
{
    if (bytes - 1 >= 16 || address - esi_high_memory.start >= esi_high_memory.bytes)
        return false;
    const uintptr_t last = address + bytes - 1;
    const uint8_t *first_at = esi_shadow_of(address), *last_at = esi_shadow_of(last);
    const bool allows_last = *last_at == 0 || (int8_t)*last_at > (int8_t)(last % ESI_GRANULE);
    return allows_last && (*first_at == 0 || first_at == last_at);
}

ESI_CHECK_INLINE void esi_access_check(uintptr_t address, size_t bytes, bool is_write)
{
    if (__builtin_expect(!esi_access_is_plainly_allowed(address, bytes), 0))
        esi_access_check_all(address, bytes, is_write);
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
