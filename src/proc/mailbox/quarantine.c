/* quarantine.c - a queue of freed blocks, oldest first. A block keeps its header, so a second free is still
 * detected. */
#include "proc/mailbox/quarantine.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include "base/pool_guard.h"
#include "proc/fault/call_site.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/trap.h"

bool esi_quarantine_is_on;

enum { BLOCKS_MOST = 1 << 16, BYTES_MOST = 64 << 20 };

static struct {
    pthread_mutex_t lock; /* guards the other fields; the pool's locks are taken while it is held */
    struct esi_message *oldest, **end;
    size_t block_count, bytes;
} quarantine = {.lock = PTHREAD_MUTEX_INITIALIZER, .end = &quarantine.oldest};

/* The lock is held. */
static void release_oldest(void)
{
    struct esi_message *block = quarantine.oldest;
    quarantine.oldest = block->next;
    if (!quarantine.oldest)
        quarantine.end = &quarantine.oldest;
    quarantine.block_count--;
    quarantine.bytes -= block->size_bytes;
    esi_block_free_here(block, block->size_bytes);
}

static void poison(struct esi_message *block)
{
    size_t count = (block->size_bytes - sizeof *block) / sizeof block->words[0];
    for (size_t i = 0; i < count; i++)
        block->words[i] = ESI_FREED;
}

/* ---- in a guarded build ---- */

_Static_assert(sizeof(struct esi_message) == ESI_OWNED_HEADER_BYTES, "the shadow hides the header");

_Static_assert(sizeof(struct esi_message) == ESI_POOL_SMALLEST, "base/pool_guard.h, G1");
_Static_assert(offsetof(struct esi_message, term) >= sizeof(void *) + sizeof(struct esi_call_site),
               "the site of a free leaves the fields by which es_drop() finds a second one");

/* As poison(), for a pooled block, whose capacity is an even number of words. */
static inline void poison_pairs(struct esi_message *block)
{
    const uint64_t pair[2] = {ESI_FREED, ESI_FREED};
    const char *end = (char *)block + block->size_bytes;
    for (char *at = (char *)block->words; at < end; at += sizeof pair)
        memcpy(at, pair, sizeof pair);
}

/* Does the block wait in the pool's quarantine? A mere header needs none: base/pool_guard.h. */
static inline bool guarded_needs_pool(const struct esi_message *block)
{
    return block->size_bytes > sizeof *block && esi_pool_is_pooled(block);
}

/* Its allocator has the queue. The runtime's own reads have no checks, so terms are still overwritten. */
static void guarded_put(struct esi_message *block)
{
    esi_message_release_binaries(block);
    esi_block_become(block, ESI_BLOCK_FREED);
    if (block->is_typed ? block->has_terms : !es_is_nil(block->term)) /* with nil it is a buffer */
        poison(block);
    esi_block_free_here(block, block->size_bytes);
}

/* The same for the pool's queue, if the caller has written the site of the free. */
static inline __attribute__((always_inline)) void guarded_put_pooled(struct esi_message *block)
{
    esi_message_release_binaries(block);
    esi_block_become(block, ESI_BLOCK_FREED);
    poison_pairs(block);
    esi_pool_quarantine(&esi_node.pool, esi_own_cache_here(), block, block->size_bytes);
}

static __attribute__((noinline)) void guarded_put_at_call(struct esi_message *block)
{
    esi_call_site_find(__builtin_frame_address(0), esi_pool_freed_site(block));
    guarded_put_pooled(block);
}

/* The old block stays ESI_BLOCK_SENT, so that es_free() of it is a use_after_give. */
static struct esi_message *guarded_give(struct esi_message *block)
{
    struct esi_message *copy = block->has_terms ? NULL : esi_block_alloc_here(block->size_bytes);
    if (!copy) /* terms were copied with their struct */
        return NULL;
    memcpy(copy, block, block->size_bytes);
    esi_shadow.set_kind(copy, ESI_KIND_OWNED);
    esi_shadow.set_kind(block, ESI_KIND_GIVEN);
    esi_block_free_here(block, block->size_bytes);
    return copy;
}

/* ---- called by other files ---- */

struct esi_message *esi_quarantine_new(size_t payload_bytes)
{
    return esi_shadow_is_on() ? NULL : esi_trap_new(payload_bytes);
}

struct esi_message *esi_quarantine_give(struct esi_message *block, uintptr_t place)
{
    if (esi_shadow_is_on())
        return guarded_give(block);
    return block->is_trapped ? esi_trap_give(block, place) : NULL;
}

void esi_quarantine_put(struct esi_message *block)
{
    esi_check(!esi_block_is_listed(block));
    if (esi_shadow_is_on()) {
        if (guarded_needs_pool(block))
            guarded_put_at_call(block);
        else
            guarded_put(block);
        return;
    }
    if (block->is_trapped) {
        esi_trap_free(block);
        return;
    }
    esi_message_release_binaries(block);
    esi_block_become(block, ESI_BLOCK_FREED);
    poison(block);
    block->next = NULL;
    pthread_mutex_lock(&quarantine.lock);
    *quarantine.end = block;
    quarantine.end = &block->next;
    quarantine.block_count++;
    quarantine.bytes += block->size_bytes;
    while (quarantine.block_count > BLOCKS_MOST || quarantine.bytes > BYTES_MOST)
        release_oldest();
    pthread_mutex_unlock(&quarantine.lock);
}

void esi_quarantine_put_handled(struct esi_message *block, uint64_t process)
{
    if (!esi_shadow_is_on() || !guarded_needs_pool(block)) {
        esi_quarantine_put(block);
        return;
    }
    *esi_pool_freed_site(block) = (struct esi_call_site){.process = process};
    guarded_put_pooled(block);
}

void esi_quarantine_empty(void)
{
    esi_trap_empty();
    pthread_mutex_lock(&quarantine.lock);
    while (quarantine.oldest)
        release_oldest();
    pthread_mutex_unlock(&quarantine.lock);
}

bool esi_quarantine_is_wanted(const char *wish, bool is_debug_build)
{
    return wish && wish[0] != '\0' ? strcmp(wish, "0") != 0 : is_debug_build;
}

__attribute__((constructor(150))) static void quarantine_register(void)
{
#ifdef ESI_DEBUG_BUILD
    esi_quarantine_is_on = esi_quarantine_is_wanted(getenv("ES_POISON"), true);
#else
    esi_quarantine_is_on = esi_quarantine_is_wanted(getenv("ES_POISON"), false);
#endif
}
