/* guarded/messages.c - keeps a quarantine and bins of free blocks for each cache of the pool. */
#include "guarded/messages.h"

#include <stdlib.h>
#include "base/assert.h"
#include "guarded/block.h"

enum {
    CAPACITY_STEP = 16,
    BINS = 80,            /* for blocks of up to 1 KiB and a little more */
    BIN_BYTES = 32 << 10, /* more than a batch of small messages */
};

/* Only one thread at a time uses a cache. It outlasts its node. */
static struct cache {
    _Alignas(64) struct esi_quarantine queue;
    struct bin {
        struct esi_quarantined *top;
        size_t bytes;
    } bins[BINS];
} caches[ESI_SHADOW_CACHES];

/* NULL: such a block is too large. */
static struct bin *cache_find_bin(struct cache *cache, size_t capacity)
{
    return capacity < BINS * CAPACITY_STEP ? &cache->bins[capacity / CAPACITY_STEP] : NULL;
}

static __attribute__((noinline)) void *messages_alloc_new(size_t bytes, const void *frame)
{
    struct esi_heap_request request = {.size = bytes, .kind = ESI_KIND_RUNTIME};
    esi_runtime.find_site(frame, &request.site);
    return esi_heap_alloc(&request);
}

void *esi_messages_alloc(unsigned index, size_t bytes, const void *frame)
{
    esi_assert(index < ESI_SHADOW_CACHES);
    const size_t capacity = esi_capacity_of(bytes);
    struct bin *bin = bytes >> ESI_HEAP_SIZE_BITS ? NULL : cache_find_bin(&caches[index], capacity);
    if (!bin || !bin->top)
        return messages_alloc_new(bytes, frame);
    void *block = bin->top->block;
    bin->top = bin->top->next;
    bin->bytes -= capacity;
    struct esi_header *header = esi_header_of(block);
    *header = (struct esi_header){.size = bytes & ESI_BLOCK_SIZE_MASK,
                                  .left_log2 = __builtin_ctz(ESI_HEAP_HEADER_BYTES),
                                  .kind = ESI_KIND_RUNTIME};
    const uintptr_t start = (uintptr_t)block;
    esi_shadow_set(start, esi_granule_up(start + bytes), 0);
    esi_shadow_set_behind(start + bytes, start + capacity, ESI_POISON_HEAP_RIGHT);
    esi_runtime.find_site(frame, &header->allocated);
    return block;
}

/* The block has left the quarantine. */
static void cache_recycle(struct cache *cache, struct esi_quarantined *entry)
{
    const size_t capacity = esi_capacity_of(esi_header_of(entry->block)->size);
    struct bin *bin = cache_find_bin(cache, capacity);
    cache->queue.bytes -= ESI_HEAP_HEADER_BYTES + capacity;
    if (!bin || bin->bytes >= BIN_BYTES) {
        if (!esi_quarantine_release_now(entry->block, esi_heap_give_back))
            esi_heap_quarantine(entry->block);
        return;
    }
    entry->next = bin->top;
    bin->top = entry;
    bin->bytes += capacity;
}

/* The runtime frees only what its caller owns, so no two frees race (I3). free() reports a second one. */
void esi_messages_free(unsigned index, void *block, const void *frame)
{
    esi_assert(index < ESI_SHADOW_CACHES);
    struct cache *cache = &caches[index];
    const struct esi_header *header = esi_header_of(block);
    const size_t size = header->size;
    if (size >= ESI_BLOCK_LARGE_BYTES ||
        atomic_load_explicit(&header->state, memory_order_relaxed) != ESI_HEAP_LIVE) {
        free(block);
        return;
    }
    struct esi_trailer *trailer = esi_trailer_of((uintptr_t)block, size);
    esi_runtime.find_site(frame, &trailer->freed);
    esi_block_close(block, size);
    esi_quarantine_push(&cache->queue, &trailer->entry, ESI_HEAP_HEADER_BYTES + esi_capacity_of(size));
    for (struct esi_quarantined *oldest; (oldest = esi_quarantine_pop_excess(&cache->queue, true));)
        cache_recycle(cache, oldest);
}
