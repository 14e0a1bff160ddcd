/* guarded/access.c - checks a range against the shadow, and ends the process if it may not use a byte of
 * it. */
#include "guarded/access.h"

#include "guarded/descriptors.h"
#include "guarded/violation.h"

ESI_CHECK_CODE __attribute__((noinline)) void esi_access_fail(uintptr_t address, size_t bytes, bool is_write)
{
    struct esi_violation violation;
    esi_violation_of_access(address, bytes, is_write, &violation);
    esi_runtime.fail(&violation);
}

ESI_CHECK_CODE void esi_access_check_all(uintptr_t address, size_t bytes, bool is_write)
{
    const size_t reach = esi_shadow_reach(address);
    if (reach > 0 && (bytes > reach || esi_shadow_allowed(address, bytes) < bytes))
        esi_access_fail(address, bytes, is_write);
}

/* For the inline functions of engset/match.h. */
ESI_EXPORTED void esi_guarded_access(uintptr_t address, size_t bytes, bool is_write);
ESI_CHECK_CODE void esi_guarded_access(uintptr_t address, size_t bytes, bool is_write)
{
    esi_access_check(address, bytes, is_write);
}

ESI_EXPORTED void esi_guarded_bytes(const void *bytes, size_t size);
ESI_CHECK_CODE void esi_guarded_bytes(const void *bytes, size_t size)
{
    esi_access_check((uintptr_t)bytes, size, false);
    esi_descriptors_may_be_in((uintptr_t)bytes, size);
}

/* The same two, as the header's `pure` functions. The result means nothing. */
ESI_EXPORTED int esi_guarded_access_pure(uintptr_t address, size_t bytes, bool is_write);
ESI_CHECK_CODE int esi_guarded_access_pure(uintptr_t address, size_t bytes, bool is_write)
{
    esi_access_check(address, bytes, is_write);
    return 0;
}

ESI_EXPORTED int esi_guarded_bytes_pure(const void *bytes, size_t size);
ESI_CHECK_CODE int esi_guarded_bytes_pure(const void *bytes, size_t size)
{
    esi_access_check((uintptr_t)bytes, size, false);
    if (size % sizeof(int) == 0)
        esi_descriptors_may_be_in((uintptr_t)bytes, size);
    return 0;
}

ESI_CHECK_CODE size_t esi_access_room(uintptr_t address, size_t bytes_max)
{
    const size_t reach = esi_shadow_reach(address);
    if (reach == 0)
        return bytes_max;
    return esi_shadow_allowed(address, bytes_max < reach ? bytes_max : reach);
}
