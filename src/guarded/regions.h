/* guarded/regions.h - records the regions of the address space that have held the header of a block, so that a search
 * can visit the whole heap. Any thread may call these functions. */
#ifndef GUARDED_REGIONS_H
#define GUARDED_REGIONS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { ESI_REGION_BITS = 22, ESI_REGION_ADDRESS_BITS = 48 };

/* A bit for each region. Only the used pages take memory. relaxed, for all accesses: a search may miss a new block. */
extern _Atomic(uint64_t) esi_region_bits[] __attribute__((visibility("hidden")));

void esi_regions_add(uintptr_t address);

static inline void esi_regions_note(uintptr_t address)
{
    const uintptr_t region = address >> ESI_REGION_BITS;
    if (!(atomic_load_explicit(&esi_region_bits[region / 64], memory_order_relaxed) >> region % 64 & 1))
        esi_regions_add(address);
}

/* Moves `*address`, the start of a region, to the first recorded region from there. False: there is none. */
bool esi_regions_find(uintptr_t *address);

#endif
