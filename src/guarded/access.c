/* guarded/access.c - see access.h. */
#include "guarded/access.h"

#include "guarded/violation.h"

ESI_CHECK_CODE __attribute__((noinline)) void esi_access_fail(uintptr_t address, size_t bytes, bool is_write)
{
    struct esi_violation violation;
    esi_violation_of_access(address, bytes, is_write, &violation);
    esi_runtime.fail(&violation);
}

ESI_CHECK_CODE void esi_access_check(uintptr_t address, size_t bytes, bool is_write)
{
    esi_access_check_here(address, bytes, is_write);
}

/* For the inline functions of engset/match.h. */
ESI_EXPORTED __typeof__(esi_access_check) esi_guarded_access __attribute__((alias("esi_access_check")));

ESI_CHECK_CODE size_t esi_access_room(uintptr_t address, size_t bytes_max)
{
    const size_t reach = esi_shadow_reach(address);
    return reach > 0 ? esi_shadow_allowed(address, bytes_max < reach ? bytes_max : reach) : bytes_max;
}
