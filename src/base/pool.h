/* base/pool.h - memory for messages and control blocks, which are often allocated on one core and freed on
 * another.
 *
 * Blocks have 25 size classes from 64 to 4096 bytes, with four classes for each doubling of the size (at most
 * a fifth of a block above 64 bytes is unused). Larger blocks come from malloc. Each scheduler has a cache
 * with two short stacks for each class. When both are empty or full, the cache exchanges one whole batch with
 * the shared centre, under the lock of that class. So a core that only sends and a core that only receives
 * synchronise once a batch. A cache may also keep some spare batches, so that a burst of messages on one core
 * takes no lock that other cores take. A cache gets its own batches back first: its core may still hold their
 * lines.
 *
 * The caller that frees a block gives the size that was requested. Blocks are aligned to 16 bytes. Their
 * contents are undefined. Under AddressSanitizer, in a guarded build, and with ES_POOL=malloc in the environment
 * when the pool is opened, every block comes from malloc, so that memory checkers see each one. The small messages
 * of a guarded build are the exception: pool_guard.h.
 *
 * Not for the memory that a process owns, nor for stacks. */
#ifndef BASE_POOL_H
#define BASE_POOL_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <engset/base.h>
#include "base/fail.h"
#include "base/list.h"

enum {
    ESI_POOL_CLASSES = 25,
    ESI_POOL_SMALLEST = 64,  /* bytes of the first class */
    ESI_POOL_LARGEST = 4096, /* bytes; larger blocks come from malloc */
    ESI_POOL_SIXTEENS = 32,  /* tables give the classes of sizes up to so many times 16 bytes */
    ESI_POOL_CHUNK_BYTES = 256 * 1024,
    /* Each cache has a home: its own part of the centre. Further caches share the homes. Threads without a
     * cache use home 0. */
    ESI_POOL_HOMES = 64,
};

/* A free block. */
struct esi_pool_block {
    struct esi_pool_block *next;       /* the next block of its batch */
    struct esi_pool_block *next_batch; /* in the first block of a batch in the centre: the next batch */
};

/* One size class in the centre. */
struct esi_pool_centre {
    _Alignas(64) pthread_mutex_t lock; /* guards the other fields; no other lock is taken while it is held */
    uint64_t filled_homes;             /* a bit for each stack of `batches` that is not empty */
    /* blocks outside of batches, from threads without a cache and from flushed caches */
    struct esi_pool_block *loose;
    size_t loose_count;
    char *fresh, *fresh_end; /* the part of the newest chunk that was never allocated */
    char *backed_end;        /* the kernel was asked for the pages up to here */
    struct esi_list chunks;  /* all chunks of this class */
    size_t chunk_count;
    uint32_t class_bytes, block_bytes; /* without and with the trailer of pool_guard.h; fixed after init */
    size_t out_count;                  /* blocks that are in use or in a cache */
    size_t batch_count;                /* of `batches` */
    size_t batch_low; /* the minimum of batch_count since the last trim: these batches were not needed */
    /* The state of a trim (pool_trim.c): */
    struct esi_list gathered; /* chunks with gathered blocks, whose free pages it has yet to release */
    struct esi_list released; /* the other chunks with gathered blocks */
    size_t gather_left;       /* batches that it still has to gather; only the thread that trims uses it */
    /* for each home a stack of the batches that it gave, through next_batch */
    struct esi_pool_block *batches[ESI_POOL_HOMES];
};

/* Freed blocks of a guarded build, through `next`. */
struct esi_pool_quarantine {
    _Alignas(64) struct esi_pool_block *oldest;
    struct esi_pool_block *newest;
    _Atomic size_t bytes, count;
};

/* One for each node. All fields are private to pool.c. */
struct esi_pool {
    struct esi_pool_centre centres[ESI_POOL_CLASSES];
    bool is_malloc;               /* every block comes from malloc; fixed after init */
    _Atomic unsigned cache_count; /* caches that were ever made; relaxed: it only chooses their homes */
    unsigned trimmed_class;       /* the class at which a trim is; only the thread that trims uses it */
    /* Blocks from malloc that each home has allocated, less those that it has freed. relaxed: a statistic */
    struct {
        _Alignas(64) _Atomic uint64_t bytes;
        _Atomic uint64_t count;
        _Atomic uint64_t own_bytes, own_count; /* the part of its first cache, in a guarded build */
    } from_malloc[ESI_POOL_HOMES];
    bool
        is_guarded; /* its chunks hold the blocks of pool_guard.h, although `is_malloc` is set; fixed after init */
    pthread_mutex_t
        quarantine_lock; /* guards the last quarantine; the locks of the centres are taken under it */
    struct esi_pool_quarantine quarantines[ESI_POOL_HOMES + 1];
};

struct esi_pool_bin {
    struct esi_pool_block *hot; /* blocks are taken from here and returned here */
    uint32_t hot_count;         /* at most hot_limit */
    /* the batch size of this class; 0 if its blocks come from malloc */
    uint32_t hot_limit;
    struct esi_pool_block *cold; /* NULL or exactly one full batch */
};

/* One for each scheduler. Only one thread at a time uses it; handing a scheduler to another thread
 * synchronises the two. */
struct esi_pool_cache {
    size_t largest; /* that esi_pool_alloc() takes from a bin; 0 in malloc mode */
    struct esi_pool_bin bins[ESI_POOL_CLASSES];
    /* The bin of esi_pool_peek() for each 16 bytes. In a guarded build it is an empty one for a size with a trailer. */
    uint16_t peek_classes[ESI_POOL_SIXTEENS];
    uint32_t pooled_bytes_max; /* for pool_guard.h; 0: it serves no such blocks */
    struct esi_pool *pool;
    unsigned home;
    bool is_guarded; /* it has the cache of libengset-guarded with the number `home`: shadow.h */
    uint32_t spare_count, spare_limit;               /* batches of all classes; the owner may set the limit */
    struct esi_pool_block *spares[ESI_POOL_CLASSES]; /* stacks of batches, through next_batch */
};

struct esi_pool_stats {
    uint64_t mapped_bytes; /* mapped for chunks */
    /* in use: whole blocks, including those in caches; large blocks with their requested size */
    uint64_t used_bytes;
    uint64_t used_count;   /* number of blocks in use. Exact when all caches are flushed */
    uint64_t malloc_count; /* those of them that come from malloc */
};

/* Makes an empty pool. ES_EOS: the operating system cannot make a lock. Undone by esi_pool_fini(). */
ES_CHECKED es_err esi_pool_init(struct esi_pool *pool);

/* Unmaps all chunks. All caches must be finished, and no thread may use the pool or its blocks. (Blocks from
 * malloc that were never freed remain, so that leak checkers find them.) */
void esi_pool_fini(struct esi_pool *pool);

/* Makes an empty cache of `pool`, which must outlive it. It keeps no spare batches. Undone by
 * esi_pool_cache_fini(). */
void esi_pool_cache_init(struct esi_pool_cache *cache, struct esi_pool *pool);

/* Returns the spare batches of the cache to the centre. The cache's owner only. */
void esi_pool_cache_shed(struct esi_pool_cache *cache);

/* Returns the blocks in the cache to the centre. The cache can still be used. The cache's owner only. */
void esi_pool_cache_flush(struct esi_pool_cache *cache);

/* Flushes the cache, which must not be used afterwards. The cache's owner only. */
void esi_pool_cache_fini(struct esi_pool_cache *cache);

/* Prepares a trim: esi_pool_trim_step() then gives back memory that was not needed since the last call.
 * Returns an upper bound of the bytes that this frees. One thread at a time. */
size_t esi_pool_trim_begin(struct esi_pool *pool);

/* Does a part of the trim, which takes some ten microseconds, and adds the number of bytes that were
 * unmapped. False: the trim is complete. One thread at a time; other threads may allocate and
 * free during the call. */
bool esi_pool_trim_step(struct esi_pool *pool, size_t *given_back);

/* Unmaps all chunks in which no block is in use or in a cache, and returns their size in bytes. Releases the
 * free pages of the others. One thread at a time. */
size_t esi_pool_trim(struct esi_pool *pool);

/* Returns statistics of the pool. Each class is read under its lock, so the sums do not belong to a single
 * moment. Any thread. */
struct esi_pool_stats esi_pool_stats(struct esi_pool *pool);

/* As esi_pool_alloc() and esi_pool_free(), for threads without a cache. Each call takes a lock. Any thread.
 */
ES_CHECKED void *esi_pool_alloc_foreign(struct esi_pool *pool, size_t bytes);
void esi_pool_free_foreign(struct esi_pool *pool, void *block, size_t bytes);

/* Allocates a zeroed block of more than ESI_POOL_LARGEST bytes. The kernel maps the pages of a very large one
 * when they are first used. Free it as any other block. Any thread. */
ES_CHECKED void *esi_pool_alloc_large_zeroed(struct esi_pool *pool, size_t bytes);

/* The slow paths of esi_pool_alloc() and esi_pool_free(). Not for other callers. */
void *esi_pool_alloc_slow(struct esi_pool_cache *cache, size_t bytes);
void esi_pool_free_slow(struct esi_pool_cache *cache, void *block, size_t bytes);

/* The class for 1..ESI_POOL_LARGEST bytes. 64 is class 0. Then there are four classes for each doubling,
 * given by the position of the highest bit of bytes-1 and the two bits below it. */
static inline unsigned esi_pool_class_of_any(size_t bytes)
{
    size_t m = bytes > 64 ? bytes - 1 : 63;
    unsigned top = 63u - (unsigned)__builtin_clzl(m);
    return (unsigned)(4 * top + ((m >> (top - 2)) & 3)) - 23;
}

/* The same for small sizes, from a table with an entry for each 16 bytes: every message needs it twice. */
extern const uint8_t esi_pool_class_of_sixteens[ESI_POOL_SIXTEENS];

static inline unsigned esi_pool_class(size_t bytes)
{
    size_t sixteens = (bytes - 1) / 16;
    return __builtin_expect(sixteens < ESI_POOL_SIXTEENS, 1) ? esi_pool_class_of_sixteens[sixteens]
                                                             : esi_pool_class_of_any(bytes);
}

/* The number of bytes of a block of that class. */
static inline size_t esi_pool_class_bytes(unsigned class_)
{
    size_t base = (size_t)64 << ((class_ + 3) / 4) >> 1;
    return class_ == 0 ? 64 : base + (base / 4) * ((class_ + 3) % 4 + 1);
}

static inline struct esi_pool_bin *esi_pool_peek_bin(struct esi_pool_cache *cache, size_t bytes)
{
    size_t sixteens = (bytes - 1) / 16;
    return &cache->bins[__builtin_expect(sixteens < ESI_POOL_SIXTEENS, 1) ? cache->peek_classes[sixteens]
                                                                          : esi_pool_class_of_any(bytes)];
}

/* Returns the block that esi_pool_alloc() would take from the cache for 1..ESI_POOL_LARGEST bytes, and leaves
 * it there; NULL: that call would do more. The caller may write behind the block's struct esi_pool_block. Only for
 * messages: a guarded build returns a pooled block for a mere header. The cache's owner only. */
static inline void *esi_pool_peek(struct esi_pool_cache *cache, size_t bytes)
{
    return __builtin_expect(esi_fail_is_armed(), 0) ? NULL : esi_pool_peek_bin(cache, bytes)->hot;
}

/* Allocates `block`, which esi_pool_peek() has just returned for `bytes`. The cache's owner only. */
static inline void esi_pool_take_peeked(struct esi_pool_cache *cache, size_t bytes, void *block)
{
    struct esi_pool_bin *bin = esi_pool_peek_bin(cache, bytes);
    bin->hot = ((struct esi_pool_block *)block)->next;
    bin->hot_count--;
}

/* Allocates a block of at least `bytes`. The caller owns it until it is freed with the same `bytes`, through
 * this or any other cache of the same pool. NULL if there is no memory. The cache's owner only. */
ES_CHECKED static inline void *esi_pool_alloc(struct esi_pool_cache *cache, size_t bytes)
{
    if (__builtin_expect(bytes - 1 < cache->largest && !esi_fail_is_armed(), 1)) {
        struct esi_pool_bin *bin = &cache->bins[esi_pool_class(bytes)];
        struct esi_pool_block *block = bin->hot;
        if (__builtin_expect(block != NULL, 1)) {
            bin->hot = block->next;
            bin->hot_count--;
            return block;
        }
    }
    return esi_pool_alloc_slow(cache, bytes);
}

/* Frees a block; `bytes` is the size that was requested. The cache's owner only. */
static inline void esi_pool_free(struct esi_pool_cache *cache, void *memory, size_t bytes)
{
    if (__builtin_expect(bytes - 1 < cache->largest, 1)) {
        struct esi_pool_bin *bin = &cache->bins[esi_pool_class(bytes)];
        if (__builtin_expect(bin->hot_count < bin->hot_limit, 1)) {
            struct esi_pool_block *block = memory;
            block->next = bin->hot;
            bin->hot = block;
            bin->hot_count++;
            return;
        }
    }
    esi_pool_free_slow(cache, memory, bytes);
}

#endif
