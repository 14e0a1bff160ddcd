/* base/fnv.h - the hash function FNV-1a with 64 bits. It is no defence against chosen inputs.
 *
 * Some of its results are stored in files or sent to other nodes, so they must never change. */
#ifndef BASE_FNV_H
#define BASE_FNV_H

#include <stddef.h>
#include <stdint.h>

#define ESI_FNV_OF_NOTHING UINT64_C(0xcbf29ce484222325)

/* Returns the hash of the bytes that have given `hash`, followed by `bytes`. */
static inline uint64_t esi_fnv_add(uint64_t hash, const void *bytes, size_t size)
{
    const uint64_t prime = UINT64_C(0x100000001b3);
    for (size_t i = 0; i < size; i++)
        hash = (hash ^ ((const uint8_t *)bytes)[i]) * prime;
    return hash;
}

static inline uint64_t esi_fnv(const void *bytes, size_t size)
{
    return esi_fnv_add(ESI_FNV_OF_NOTHING, bytes, size);
}

#endif
