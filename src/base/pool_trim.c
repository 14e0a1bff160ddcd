/* pool_trim.c - returns free memory of a pool to the operating system, a little at a time.
 *
 * The lowest number of batches in the centre since the last trim is the low-water mark of the class: these
 * batches were not needed. A pass gathers all free blocks of a class in the bitmaps of their chunks. Then it
 * unmaps each chunk whose blocks are all gathered, and releases the free pages of the others.
 *
 * Blocks stay gathered until a thread finds no batch. It then takes neighbours from one chunk, so the load
 * that remains moves to few pages. */
#include "base/pool_centre.h"
#include "base/unmap.h"

enum {
    /* examined in one hold of the lock: about 30 microseconds when none is in the cache */
    STEP_BLOCKS = 256
};

static char *chunk_block(struct esi_pool_chunk *chunk, size_t index, size_t block_bytes)
{
    return (char *)chunk + CHUNK_HEAD + index * block_bytes;
}

static bool chunk_has_gathered(const struct esi_pool_chunk *chunk, size_t index)
{
    return chunk->is_gathered[index / 64] >> index % 64 & 1;
}

/* The caller holds the lock. */
static void pool_trim_gather(struct esi_pool_centre *centre, void *block, size_t block_bytes)
{
    struct esi_pool_chunk *chunk = chunk_of(block);
    const uint32_t index = (uint32_t)((char *)block - chunk_block(chunk, 0, 0)) / (uint32_t)block_bytes;
    esi_assert(!chunk_has_gathered(chunk, index));
    if (!chunk->gathered_count || chunk->is_released) {
        if (chunk->gathered_count)
            esi_list_remove(&chunk->in_gathered);
        esi_list_push_back(&centre->gathered, &chunk->in_gathered);
        chunk->is_released = false;
    }
    chunk->is_gathered[index / 64] |= UINT64_C(1) << index % 64;
    chunk->filled_words |= UINT64_C(1) << index / 64;
    chunk->gathered_count++;
}

void esi_pool_ungather(struct esi_pool_centre *centre, size_t block_bytes)
{
    struct esi_list *list = esi_list_is_empty(&centre->gathered) ? &centre->released : &centre->gathered;
    struct esi_pool_chunk *chunk = ESI_CONTAINER_OF(list->next, struct esi_pool_chunk, in_gathered);
    const size_t word = (size_t)__builtin_ctzll(chunk->filled_words);
    const size_t index = word * 64 + (size_t)__builtin_ctzll(chunk->is_gathered[word]);
    chunk->is_gathered[word] &= chunk->is_gathered[word] - 1;
    if (!chunk->is_gathered[word])
        chunk->filled_words &= chunk->filled_words - 1;
    if (--chunk->gathered_count == 0)
        esi_list_remove(&chunk->in_gathered);
    put_loose(centre, (struct esi_pool_block *)chunk_block(chunk, index, block_bytes));
}

static size_t gather_chain(struct esi_pool_centre *centre, struct esi_pool_block *chain, size_t block_bytes)
{
    size_t count = 0;
    for (; chain; chain = chain->next, count++)
        pool_trim_gather(centre, chain, block_bytes);
    return count;
}

/* Gathers the fresh and the loose blocks, and some batches. The caller holds the lock. */
static void gather_some(struct esi_pool_centre *centre, size_t block_bytes)
{
    for (; centre->fresh != centre->fresh_end; centre->fresh += block_bytes)
        pool_trim_gather(centre, centre->fresh, block_bytes);
    size_t count = gather_chain(centre, centre->loose, block_bytes);
    centre->loose = NULL;
    centre->loose_count = 0;
    while (centre->gather_left && count < STEP_BLOCKS) {
        struct esi_pool_block *batch = pop_batch(centre, 0);
        centre->gather_left = batch ? centre->gather_left - 1 : 0;
        count += gather_chain(centre, batch, block_bytes);
    }
    centre->batch_low = 0;
}

/* Releases the pages that have only gathered blocks. */
static void chunk_release_pages(struct esi_pool_chunk *chunk, size_t block_bytes)
{
    char *from = chunk_block(chunk, 0, block_bytes);
    for (size_t i = 0; i < chunk->block_count; i++)
        if (!chunk_has_gathered(chunk, i)) {
            esi_release_pages(from, chunk_block(chunk, i, block_bytes));
            from = chunk_block(chunk, i + 1, block_bytes);
        }
    esi_release_pages(from, (char *)chunk + CHUNK_BYTES);
}

/* Returns the free memory of one chunk. False: no chunk is left. The system calls need no lock: no thread
 * takes blocks of a chunk that is in neither list (P4). */
static bool release_one(struct esi_pool_centre *centre, size_t block_bytes, size_t *given_back)
{
    centre_lock(centre);
    struct esi_list *node = esi_list_pop_front(&centre->gathered);
    centre_unlock(centre);
    if (!node)
        return false;
    struct esi_pool_chunk *chunk = ESI_CONTAINER_OF(node, struct esi_pool_chunk, in_gathered);
    if (chunk->gathered_count == chunk->block_count) {
        centre_lock(centre);
        esi_list_remove(&chunk->in_chunks);
        centre->chunk_count--;
        centre_unlock(centre);
        chunk_unmap(chunk);
        *given_back += CHUNK_BYTES;
    } else {
        chunk_release_pages(chunk, block_bytes);
        chunk->is_released = true;
        centre_lock(centre);
        esi_list_push_front(&centre->released, node);
        centre_unlock(centre);
    }
    return true;
}

/* One step of a pass over a class. False: the pass is complete. */
static bool step_class(struct esi_pool_centre *centre, size_t *given_back)
{
    if (!centre->gather_left)
        return release_one(centre, centre->block_bytes, given_back);
    centre_lock(centre);
    gather_some(centre, centre->block_bytes);
    centre_unlock(centre);
    return true;
}

/* A pass also takes the batches that were needed, since each of their blocks may keep a page. They cost page
 * faults afterwards, so they must be few, or the smaller part. The caller holds the lock. */
static bool is_worth_a_pass(const struct esi_pool_centre *centre)
{
    const size_t needed = centre->batch_count - centre->batch_low;
    return centre->chunk_count > 1 && (needed <= centre->batch_low || needed <= CHUNK_BYTES / BATCH_BYTES);
}

size_t esi_pool_trim_begin(struct esi_pool *pool)
{
    size_t most_bytes = 0;
    for (unsigned class_ = 0; class_ < ESI_POOL_CLASSES; class_++) {
        struct esi_pool_centre *centre = &pool->centres[class_];
        centre_lock(centre);
        if (is_worth_a_pass(centre)) {
            centre->gather_left = centre->batch_count + 1;
            most_bytes += centre->chunk_count * CHUNK_BYTES - centre->out_count * centre->block_bytes;
        }
        centre->batch_low = centre->batch_count;
        centre_unlock(centre);
    }
    pool->trimmed_class = 0;
    return most_bytes;
}

bool esi_pool_trim_step(struct esi_pool *pool, size_t *given_back)
{
    if (pool->trimmed_class < ESI_POOL_CLASSES &&
        !step_class(&pool->centres[pool->trimmed_class], given_back))
        pool->trimmed_class++;
    return pool->trimmed_class < ESI_POOL_CLASSES;
}

size_t esi_pool_trim(struct esi_pool *pool)
{
    size_t given_back = 0;
    for (unsigned class_ = 0; class_ < ESI_POOL_CLASSES; class_++) {
        pool->centres[class_].gather_left = SIZE_MAX;
        while (step_class(&pool->centres[class_], &given_back))
            continue;
    }
    return given_back;
}
