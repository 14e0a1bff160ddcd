/* guarded/access.h - checks an access against the shadow before it happens. */
#ifndef GUARDED_ACCESS_H
#define GUARDED_ACCESS_H

#include <limits.h>
#include "guarded/shadow.h"

/* Ends the calling process, or the node (proc/fault/guarded.h). Call from: a check. */
__attribute__((noreturn, cold)) void esi_access_fail(uintptr_t address, size_t bytes, bool is_write);

/* Each returns only if the access is allowed, or if `address` has no shadow: then the access itself faults. */
void esi_access_check_all(uintptr_t address, size_t bytes, bool is_write);

/* Is the range short, and allowed? One word holds its shadow, the first granule's in the lowest byte. */
ESI_CHECK_INLINE bool esi_access_is_plainly_allowed(uintptr_t address, size_t bytes)
{
    enum { BYTES_MAX = (sizeof(uint64_t) - 1) * ESI_GRANULE };
    if (bytes - 1 >= BYTES_MAX || address - esi_high_memory.start >= esi_high_memory.bytes)
        return false;
    const size_t last = address % ESI_GRANULE + bytes - 1; /* counted from the start of the first granule */
    const uint8_t *first_at = esi_shadow_of(address);
    const int8_t of_last = (int8_t)first_at[last / ESI_GRANULE];
    const uint64_t before_last = (UINT64_C(1) << CHAR_BIT * (last / ESI_GRANULE)) - 1;
    const bool allows_last = of_last == 0 || of_last > (int8_t)(last % ESI_GRANULE);
    return allows_last && (esi_shadow_word(first_at) & before_last) == 0;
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
