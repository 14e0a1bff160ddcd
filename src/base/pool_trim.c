/* pool_trim.c - returns chunks whose blocks are not needed to the operating system, a little at a time.
 *
 * The lowest number of batches in the centre since the last trim is the low-water mark of the class: these
 * batches were not needed. A pass sorts the free blocks of a class by their chunks (it gathers them). A chunk
 * whose blocks are all free is unmapped, until as much memory is returned as was not needed. The other blocks
 * become loose again.
 *
 * A class can still be used while its blocks are gathered: a thread that finds no batch takes gathered blocks
 * (esi_pool_ungather()). */
#include "base/pool_centre.h"
#include "base/unmap.h"

enum {
    /* examined in one hold of the lock: about 30 microseconds when none is in the cache */
    STEP_BLOCKS = 256
};

/* The number of blocks of `chunk` that were never allocated. */
static size_t fresh_blocks(const struct esi_pool_centre *centre, const struct esi_pool_chunk *chunk,
                           size_t block_bytes)
{
    if (!centre->fresh || chunk_of(centre->fresh_end - 1) != chunk)
        return 0;
    return (size_t)(centre->fresh_end - centre->fresh) / block_bytes;
}

/* Removes a chunk whose blocks are all free from the centre. */
static void take_chunk(struct esi_pool_centre *centre, struct esi_pool_chunk *chunk)
{
    if (centre->fresh && chunk_of(centre->fresh_end - 1) == chunk)
        centre->fresh = centre->fresh_end = NULL;
    esi_list_remove(&chunk->in_gathered);
    esi_list_remove(&chunk->in_chunks);
    centre->chunk_count--;
    centre->release_left--;
}

/* Gathers a block. Returns its chunk if all blocks of the chunk are free and it may be unmapped, otherwise
 * NULL. */
static struct esi_pool_chunk *pool_trim_gather(struct esi_pool_centre *centre, struct esi_pool_block *block,
                                               size_t block_bytes)
{
    struct esi_pool_chunk *chunk = chunk_of(block);
    if (!chunk->gathered) {
        chunk->last_gathered = block;
        esi_list_push_back(&centre->gathered, &chunk->in_gathered);
    }
    block->next = chunk->gathered;
    chunk->gathered = block;
    chunk->gathered_count++;
    bool is_whole = chunk->gathered_count + fresh_blocks(centre, chunk, block_bytes) == chunk->block_count;
    return is_whole && centre->release_left ? chunk : NULL;
}

bool esi_pool_ungather(struct esi_pool_centre *centre)
{
    struct esi_list *node = esi_list_pop_front(&centre->gathered);
    if (!node)
        return false;
    struct esi_pool_chunk *chunk = ESI_CONTAINER_OF(node, struct esi_pool_chunk, in_gathered);
    chunk->last_gathered->next = centre->loose;
    centre->loose = chunk->gathered;
    centre->loose_count += chunk->gathered_count;
    chunk->gathered = chunk->last_gathered = NULL;
    chunk->gathered_count = 0;
    return true;
}

/* Gathers a chain of blocks. Chunks that may be unmapped are linked to `freed` through in_chunks. */
static size_t gather_chain(struct esi_pool_centre *centre, struct esi_pool_block *chain, size_t block_bytes,
                           struct esi_list *freed)
{
    size_t count = 0;
    for (struct esi_pool_block *block; (block = chain); count++) {
        chain = block->next;
        struct esi_pool_chunk *chunk = pool_trim_gather(centre, block, block_bytes);
        if (chunk) {
            take_chunk(centre, chunk);
            esi_list_push_back(freed, &chunk->in_chunks);
        }
    }
    return count;
}

/* One step of a pass over a class. False: the pass is complete. The caller holds the lock. */
static bool pool_trim_step(struct esi_pool_centre *centre, unsigned class_, struct esi_list *freed)
{
    size_t block_bytes = esi_pool_class_bytes(class_), looked = 0;
    if (centre->gather_left && centre->loose) {
        struct esi_pool_block *loose = centre->loose;
        centre->loose = NULL;
        centre->loose_count = 0;
        looked = gather_chain(centre, loose, block_bytes, freed);
    }
    while (centre->gather_left && looked < STEP_BLOCKS) {
        struct esi_pool_block *batch = pop_batch(centre, 0);
        centre->gather_left = batch && centre->release_left ? centre->gather_left - 1 : 0;
        looked += gather_chain(centre, batch, block_bytes, freed);
    }
    while (!centre->gather_left && looked < STEP_BLOCKS) {
        if (!esi_pool_ungather(centre))
            return false;
        looked += centre->loose_count;
        bundle(centre, batch_blocks(class_));
    }
    return true;
}

/* As pool_trim_step(), but takes the lock, and unmaps the chunks without it. Adds the number of bytes that
 * were returned. */
static bool step_class(struct esi_pool_centre *centre, unsigned class_, size_t *given_back)
{
    struct esi_list freed;
    esi_list_init(&freed);
    centre_lock(centre);
    bool goes_on = pool_trim_step(centre, class_, &freed);
    if (!goes_on)
        centre->batch_low = centre->batch_count;
    centre_unlock(centre);
    for (struct esi_list *node; (node = esi_list_pop_front(&freed)); *given_back += CHUNK_BYTES)
        esi_unmap(ESI_CONTAINER_OF(node, struct esi_pool_chunk, in_chunks), CHUNK_BYTES);
    return goes_on;
}

/* Prepares a pass over a class that returns `idle` batches. The caller holds the lock. */
static size_t plan(struct esi_pool_centre *centre, unsigned class_, size_t idle)
{
    size_t bytes = idle * batch_blocks(class_) * esi_pool_class_bytes(class_);
    centre->release_left = bytes / CHUNK_BYTES;
    centre->gather_left = centre->release_left ? centre->batch_count + 1 : 0;
    return centre->release_left * CHUNK_BYTES;
}

size_t esi_pool_trim_begin(struct esi_pool *pool)
{
    size_t idle_bytes = 0;
    for (unsigned class_ = 0; class_ < ESI_POOL_CLASSES; class_++) {
        struct esi_pool_centre *centre = &pool->centres[class_];
        centre_lock(centre);
        idle_bytes += plan(centre, class_, centre->batch_low);
        centre->batch_low = centre->batch_count;
        centre_unlock(centre);
    }
    pool->trimmed_class = 0;
    return idle_bytes;
}

bool esi_pool_trim_step(struct esi_pool *pool, size_t *given_back)
{
    if (pool->trimmed_class < ESI_POOL_CLASSES &&
        !step_class(&pool->centres[pool->trimmed_class], pool->trimmed_class, given_back))
        pool->trimmed_class++;
    return pool->trimmed_class < ESI_POOL_CLASSES;
}

size_t esi_pool_trim(struct esi_pool *pool)
{
    size_t given_back = 0;
    for (unsigned class_ = 0; class_ < ESI_POOL_CLASSES; class_++) {
        struct esi_pool_centre *centre = &pool->centres[class_];
        centre_lock(centre);
        centre->release_left = SIZE_MAX;
        centre->gather_left = SIZE_MAX;
        centre_unlock(centre);
        while (step_class(centre, class_, &given_back))
            continue;
    }
    return given_back;
}
