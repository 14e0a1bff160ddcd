/* base/pool_centre.h - the layout of free memory in the centre of a pool. For the pool's files and guarded/chunks.c.
 *
 * P1  Each block of a chunk is in exactly one place: fresh (never allocated), in the centre (in a batch,
 *     loose, or gathered by a trim), in a cache, or in use. out_count counts the last two.
 * P2  A batch in the centre or in a cache has batch_blocks() blocks. Its first block points to the next
 *     batch.
 * P3  The fields of a centre are used only under its lock, and those of a cache only by its owner. A block
 *     moves from one core to another under the lock, which gives all the ordering that it needs.
 * P4  A gathered block is only a bit in its chunk, so it needs no page. A chunk with such blocks is in the
 *     list `gathered` or `released`, or else its bitmap belongs to the thread that trims. */
#ifndef BASE_POOL_CENTRE_H
#define BASE_POOL_CENTRE_H

#include "base/assert.h"
#include "base/pool_guard.h"
#include "base/unmap.h"

enum {
    CHUNK_BYTES =
        ESI_POOL_CHUNK_BYTES, /* also its alignment, so that the address of a block gives its chunk */
    BATCH_BYTES = 16 * 1024,  /* approximate size of a batch */
    /* how much memory is requested from the kernel at a time; a divisor of CHUNK_BYTES */
    BACK_BYTES = 32 * 1024,
};

/* The header of each chunk. The blocks follow. */
struct esi_pool_chunk {
    struct esi_list in_chunks;   /* of its class */
    struct esi_list in_gathered; /* while blocks of it are gathered */
    uint32_t block_count;        /* how many blocks it has in all */
    uint32_t gathered_count;
    uint32_t class_bytes;
    bool is_released;         /* in which list in_gathered is */
    uint64_t filled_words;    /* a bit for each word of is_gathered that is not 0 */
    uint64_t is_gathered[64]; /* a bit for each block */
};

enum { CHUNK_HEAD = 9 * 64 };
_Static_assert(CHUNK_BYTES / 64 <= 64 * 64, "is_gathered has a bit for each block of the smallest class");
_Static_assert(sizeof(struct esi_pool_chunk) <= CHUNK_HEAD, "the head of a chunk has room");
_Static_assert(ESI_POOL_HOMES <= 64, "filled_homes has a bit for each home");
_Static_assert(sizeof(struct esi_pool_block) <= 64, "a free block fits the smallest class");

/* The number of blocks in a batch of that class: 64 of the small ones, 4 of the largest. */
static inline uint32_t batch_blocks(unsigned class_)
{
    size_t count = BATCH_BYTES / esi_pool_class_bytes(class_);
    return count > 64 ? 64 : (uint32_t)count;
}

static inline void centre_lock(struct esi_pool_centre *centre)
{
    int error = pthread_mutex_lock(&centre->lock);
    esi_assert(error == 0);
}

static inline void centre_unlock(struct esi_pool_centre *centre)
{
    int error = pthread_mutex_unlock(&centre->lock);
    esi_assert(error == 0);
}

/* The chunk of a block, or of any address inside one. */
static inline struct esi_pool_chunk *chunk_of(const void *block)
{
    return (struct esi_pool_chunk *)((uintptr_t)block & ~(uintptr_t)(CHUNK_BYTES - 1));
}

static inline void chunk_unmap(struct esi_pool_chunk *chunk)
{
    if (esi_pool_guard.close_chunk)
        esi_pool_guard.close_chunk(chunk);
    esi_unmap(chunk, CHUNK_BYTES);
}

/* Adds a whole batch to the stack of `home`. The caller holds the lock. */
static inline void push_batch(struct esi_pool_centre *centre, unsigned home, struct esi_pool_block *first)
{
    first->next_batch = centre->batches[home];
    centre->batches[home] = first;
    centre->filled_homes |= UINT64_C(1) << home;
    centre->batch_count++;
}

/* Takes a batch of `home`, or else one of another home; NULL if there is none. The caller holds the lock. */
static inline struct esi_pool_block *pop_batch(struct esi_pool_centre *centre, unsigned home)
{
    if (!centre->filled_homes)
        return NULL;
    if (!centre->batches[home])
        home = (unsigned)__builtin_ctzll(centre->filled_homes);
    struct esi_pool_block *first = centre->batches[home];
    centre->batches[home] = first->next_batch;
    if (!first->next_batch)
        centre->filled_homes &= ~(UINT64_C(1) << home);
    centre->batch_count--;
    return first;
}

/* Adds one block to the loose ones. The caller holds the lock. */
static inline void put_loose(struct esi_pool_centre *centre, struct esi_pool_block *block)
{
    block->next = centre->loose;
    centre->loose = block;
    centre->loose_count++;
}

/* Makes batches of the loose blocks if there are enough. The caller holds the lock. */
static inline void bundle(struct esi_pool_centre *centre, size_t batch)
{
    while (centre->loose_count >= batch) {
        struct esi_pool_block *first = centre->loose, *last = first;
        for (size_t i = 1; i < batch; i++)
            last = last->next;
        centre->loose = last->next;
        centre->loose_count -= batch;
        last->next = NULL;
        push_batch(centre, 0, first);
    }
}

/* Makes one gathered block loose; there must be one. The caller holds the lock. */
void esi_pool_ungather(struct esi_pool_centre *centre, size_t block_bytes);

/* Makes a gathered block loose if no other is. Returns whether a block is loose. The caller holds the lock. */
static inline bool find_loose(struct esi_pool_centre *centre, size_t block_bytes)
{
    if (!centre->loose && !(esi_list_is_empty(&centre->gathered) && esi_list_is_empty(&centre->released)))
        esi_pool_ungather(centre, block_bytes);
    return centre->loose;
}

#endif
