/* guarded/regions.c - keeps the set of regions as a bitmap with two levels. */
#include "guarded/regions.h"

#include "base/assert.h"

enum { REGIONS = 1 << (ESI_REGION_ADDRESS_BITS - ESI_REGION_BITS), REGIONS_A_GROUP = 1 << 15 };

_Atomic(uint64_t) esi_region_bits[REGIONS / 64];
static _Atomic(bool) is_group_used[REGIONS / REGIONS_A_GROUP];

void esi_regions_add(uintptr_t address)
{
    const uintptr_t region = address >> ESI_REGION_BITS;
    esi_assert(region < REGIONS);
    atomic_store_explicit(&is_group_used[region / REGIONS_A_GROUP], true, memory_order_relaxed);
    atomic_fetch_or_explicit(&esi_region_bits[region / 64], UINT64_C(1) << region % 64, memory_order_relaxed);
}

bool esi_regions_find(uintptr_t *address)
{
    for (uintptr_t region = *address >> ESI_REGION_BITS; region < REGIONS;) {
        if (!atomic_load_explicit(&is_group_used[region / REGIONS_A_GROUP], memory_order_relaxed)) {
            region += REGIONS_A_GROUP - region % REGIONS_A_GROUP;
            continue;
        }
        const uint64_t word = atomic_load_explicit(&esi_region_bits[region / 64], memory_order_relaxed);
        const uint64_t rest = word >> region % 64;
        if (rest) {
            *address = (region + (unsigned)__builtin_ctzll(rest)) << ESI_REGION_BITS;
            return true;
        }
        region += 64 - region % 64;
    }
    return false;
}
