/* base/fail.c - counts allocations until the one that a test wants to fail. */
#include "base/fail.h"
#include "base/fail_exempt.h"

_Atomic uint64_t esi_fail_armed;

void esi_fail_after(uint64_t n)
{
    atomic_store(&esi_fail_armed, n);
}

bool esi_fail_stop(void)
{
    return atomic_exchange(&esi_fail_armed, 0) == UINT64_MAX;
}

static bool (*fail_plan)(void);

void esi_fail_by(bool (*plan)(void))
{
    fail_plan = plan;
    atomic_store(&esi_fail_armed, plan ? UINT64_MAX : 0);
}

static __thread unsigned exempt_depth __attribute__((tls_model("initial-exec")));

void esi_fail_exempt_begin(void)
{
    exempt_depth++;
}

void esi_fail_exempt_end(void)
{
    exempt_depth--;
}

bool esi_fail_injection(void)
{
    if (fail_plan)
        return !exempt_depth && fail_plan();
    /* n: the n-th allocation from here fails; UINT64_MAX: one has failed, all others succeed;
     * 0: not armed. */
    uint64_t left = atomic_load(&esi_fail_armed);
    do {
        if (left == 0 || left == UINT64_MAX)
            return false;
    } while (!atomic_compare_exchange_weak(&esi_fail_armed, &left, left == 1 ? UINT64_MAX : left - 1));
    return left == 1;
}
