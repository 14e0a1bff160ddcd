/* base/pool_guard.h - the blocks that a guarded build takes from the chunks of the pool: small messages.
 *
 * Other blocks of that build come from its malloc(), and pay for red zones, two call sites and a quarantine. A pooled
 * block pays only for what can find something:
 *
 *     the block | spare bytes of its class | trailer
 *
 * G1  A block of the smallest class is only the header of a message. It has no trailer, and no poison.
 * G2  A block with bytes that the program can index has red zones: its header, and all past its end.
 * G3  A block into which the program has had a pointer is poisoned whole when it is freed, and waits in a quarantine.
 *     Any other is used again immediately.
 * G4  A free block has the shadow 0.
 * G5  The first granule of a chunk has ESI_POISON_CHUNK. No other memory has.
 *
 * Only the owner of a block writes its shadow. guarded/chunks.c reads this layout for the reports. */
#ifndef BASE_POOL_GUARD_H
#define BASE_POOL_GUARD_H

#include <string.h>
#include "base/pool.h"
#include "base/shadow.h"

/* Values of the shadow, beside those of guarded/shadow.h. */
enum { ESI_POISON_CHUNK = 0xc1, ESI_POISON_POOLED_ZONE = 0xc2, ESI_POISON_POOLED_FREED = 0xc3 };

struct esi_pool_trailer {
    struct esi_call_site allocated;
    size_t bytes; /* of the block */
};

/* libengset-guarded fills this before a pool exists. In a plain build all entries are 0. */
struct esi_pool_guard {
    uintptr_t shadow_offset;
    size_t quarantine_bytes; /* the limit of each */
    /* A chunk was mapped; it is about to be unmapped. Any thread. */
    void (*open_chunk)(void *chunk);
    void (*close_chunk)(void *chunk);
};
extern struct esi_pool_guard esi_pool_guard __attribute__((visibility("hidden")));

/* The bytes that follow each block of that class in a guarded build. */
static inline size_t esi_pool_trailer_bytes(unsigned class_)
{
    return class_ > 0 ? sizeof(struct esi_pool_trailer) : 0;
}

/* Where a block in a quarantine records its free: after the link of the queue. */
static inline struct esi_call_site *esi_pool_freed_site(void *block)
{
    return (struct esi_call_site *)(void *)((char *)block + sizeof(struct esi_pool_block *));
}

/* ---- only in a guarded build ---- */

static inline uint8_t *esi_pool_shadow_of(const void *address)
{
    return (uint8_t *)((uintptr_t)address / 8 + esi_pool_guard.shadow_offset);
}

/* Does a block of the pool lie in a chunk? Otherwise it is from malloc(). */
static inline bool esi_pool_is_pooled(const void *block)
{
    const uintptr_t chunk = (uintptr_t)block & ~(uintptr_t)(ESI_POOL_CHUNK_BYTES - 1);
    return *esi_pool_shadow_of((const void *)chunk) == ESI_POISON_CHUNK;
}

static inline bool esi_pool_has_red_zones(const void *pooled)
{
    return *esi_pool_shadow_of(pooled) != 0;
}

/* Can esi_pool_alloc_pooled() serve `bytes`? `cache` may be NULL. */
static inline bool esi_pool_can_serve(const struct esi_pool_cache *cache, size_t bytes)
{
    return cache && bytes <= cache->pooled_bytes_max && !esi_fail_is_armed();
}

/* The slow paths of the next two functions. Not for other callers. */
void *esi_pool_refill(struct esi_pool_cache *cache, size_t bytes);
void esi_pool_spill(struct esi_pool_cache *cache, void *block, size_t bytes);

/* As esi_pool_alloc(), from a chunk. The block has no red zones, and its trailer is not written. esi_pool_free() takes
 * it, and uses it again immediately. */
static inline void *esi_pool_alloc_pooled(struct esi_pool_cache *cache, size_t bytes)
{
    struct esi_pool_bin *bin = &cache->bins[esi_pool_class(bytes)];
    struct esi_pool_block *block = bin->hot;
    if (__builtin_expect(!block, 0))
        return esi_pool_refill(cache, bytes);
    bin->hot = block->next;
    bin->hot_count--;
    return block;
}

/* As esi_pool_free(), for a block that keeps G4, and a cache that serves such blocks. */
static inline void esi_pool_free_pooled(struct esi_pool_cache *cache, void *memory, size_t bytes)
{
    struct esi_pool_bin *bin = &cache->bins[esi_pool_class(bytes)];
    struct esi_pool_block *block = memory;
    if (__builtin_expect(bin->hot_count >= bin->hot_limit, 0)) {
        esi_pool_spill(cache, block, bytes);
        return;
    }
    block->next = bin->hot;
    bin->hot = block;
    bin->hot_count++;
}

/* Returns the bytes before the trailer of a block: those of its class. The formula is for pooled sizes. */
static inline size_t esi_pool_capacity(size_t bytes)
{
    const size_t step = bytes <= 128 ? 16 : bytes <= 256 ? 32 : 64;
    return (bytes + step - 1) & ~(step - 1);
}

static inline struct esi_pool_trailer *esi_pool_trailer_of(void *block, size_t bytes)
{
    return (struct esi_pool_trailer *)(void *)((char *)block + esi_pool_capacity(bytes));
}

/* Sets the shadow of a block that has a trailer, and of that trailer. The last two stores may overlap. */
static inline void esi_pool_paint(void *block, size_t capacity, uint8_t value)
{
    const uint64_t eight = value * UINT64_C(0x0101010101010101);
    uint8_t *at = esi_pool_shadow_of(block);
    uint8_t *last = at + (capacity + sizeof(struct esi_pool_trailer)) / 8 - sizeof eight;
    do {
        memcpy(at, &eight, sizeof eight);
        __asm__ volatile(""); /* a call of memset() would take longer */
        at += sizeof eight;
    } while (at < last);
    memcpy(last, &eight, sizeof eight);
}

/* G2, for a block that has a trailer. `bytes` are whole words. */
static inline void esi_pool_add_red_zones(void *block, size_t bytes)
{
    const uint64_t eight = ESI_POISON_POOLED_ZONE * UINT64_C(0x0101010101010101);
    const uint32_t four = (uint32_t)eight;
    uint8_t *header = esi_pool_shadow_of(block), *end = header + bytes / 8;
    uint8_t *trailer = header + esi_pool_capacity(bytes) / 8;
    memcpy(header, &eight, sizeof eight);
    memcpy(end, &four, sizeof four);
    memcpy(end + (trailer - end) / 2, &four, sizeof four); /* at most seven granules are spare */
    memcpy(trailer, &four, sizeof four);
}

/* G4, for a block that is freed without a quarantine. */
static inline void esi_pool_remove_red_zones(void *block, size_t bytes)
{
    if (!esi_pool_has_red_zones(block))
        return;
    esi_pool_paint(block, esi_pool_capacity(bytes), 0);
}

/* Frees a pooled block by G3. The caller has overwritten the program's bytes, and written esi_pool_freed_site().
 * `cache` is NULL in a thread that has none. */
void esi_pool_quarantine(struct esi_pool *pool, struct esi_pool_cache *cache, void *block, size_t bytes);

#endif
