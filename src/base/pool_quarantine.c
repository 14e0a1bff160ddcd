/* base/pool_quarantine.c - keeps the pooled blocks of a guarded build poisoned for a while after their free.
 *
 * A cache uses the queue of its home without a lock. Threads without a cache share one queue. The blocks that remain
 * in a queue go with their chunks. */
#include <stdatomic.h>
#include "base/pool_centre.h"

/* Adds a block, and frees the oldest ones while the queue is over its limit. `cache` is NULL for the shared queue.
 * relaxed: only the user of a queue writes its counts. Others read them as statistics. */
static inline __attribute__((always_inline)) void quarantine_add(struct esi_pool *pool,
                                                                 struct esi_pool_cache *cache,
                                                                 struct esi_pool_block *block,
                                                                 size_t capacity)
{
    struct esi_pool_quarantine *queue = &pool->quarantines[cache ? cache->home : ESI_POOL_HOMES];
    size_t bytes = atomic_load_explicit(&queue->bytes, memory_order_relaxed) + capacity;
    size_t count = atomic_load_explicit(&queue->count, memory_order_relaxed) + 1;
    block->next = NULL;
    if (queue->newest)
        queue->newest->next = block;
    else
        queue->oldest = block;
    queue->newest = block;
    /* The limit is that of many blocks, so the queue does not become empty. */
    while (bytes + count * sizeof(struct esi_pool_trailer) > esi_pool_guard.quarantine_bytes) {
        struct esi_pool_block *oldest = queue->oldest, *next = oldest->next;
        const size_t oldest_bytes = chunk_of(oldest)->class_bytes;
        queue->oldest = next;
        __builtin_prefetch(next, 1);
        __builtin_prefetch((char *)next + ESI_POOL_SMALLEST, 1);
        bytes -= oldest_bytes;
        count--;
        esi_pool_paint(oldest, oldest_bytes, 0);
        if (cache)
            esi_pool_free_pooled(cache, oldest, oldest_bytes);
        else
            esi_pool_free_foreign(pool, oldest, oldest_bytes);
    }
    atomic_store_explicit(&queue->bytes, bytes, memory_order_relaxed);
    atomic_store_explicit(&queue->count, count, memory_order_relaxed);
}

static __attribute__((noinline)) void quarantine_add_shared(struct esi_pool *pool, void *block,
                                                            size_t capacity)
{
    int error = pthread_mutex_lock(&pool->quarantine_lock);
    esi_assert(error == 0);
    quarantine_add(pool, NULL, block, capacity);
    error = pthread_mutex_unlock(&pool->quarantine_lock);
    esi_assert(error == 0);
}

void esi_pool_quarantine(struct esi_pool *pool, struct esi_pool_cache *cache, void *block, size_t bytes)
{
    const size_t capacity = esi_pool_capacity(bytes);
    esi_pool_paint(block, capacity, ESI_POISON_POOLED_FREED);
    if (cache && cache->pooled_bytes_max)
        quarantine_add(pool, cache, block, capacity);
    else
        quarantine_add_shared(pool, block, capacity);
}
