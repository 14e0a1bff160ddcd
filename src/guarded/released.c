/* guarded/released.c - finds the released blocks to which no pointer leads, by a conservative search.
 *
 * The search marks in the shadow: each block begins as ESI_POISON_UNREFERENCED, and a pointer into it makes it
 * ESI_POISON_FREED again. Both forbid all access. Other threads keep running, so a pointer that moves during the search
 * may be missed. Its block then has only the protection of the quarantine. */
#include "guarded/released.h"

#include <errno.h>
#include <pthread.h>
#include <sys/param.h>
#include "base/assert.h"
#include "guarded/block.h"
#include "guarded/roots.h"
#include "platform/spin.h"

/* A search is due when the new blocks take an eighth of the memory that the last one has read, within these bounds. */
enum { DUE_BYTES_MIN = 2 << 20, DUE_BYTES_MAX = 64 << 20, READ_PER_RELEASED = 8 };

static struct {
    struct esi_spin lock; /* guards the other fields; no lock is taken under it */
    struct esi_quarantined *newest;
    _Atomic(int64_t) bytes_until_due; /* relaxed: a hint without the lock */
    int64_t due_bytes;                /* between two searches */
    bool is_searching;
} released = {.bytes_until_due = DUE_BYTES_MIN, .due_bytes = DUE_BYTES_MIN};

/* Only the thread that searches uses this. */
static struct {
    uintptr_t low, high; /* all its blocks lie between these */
    void *pending;       /* referenced blocks whose own pointers are still to be read */
    uint64_t owner;      /* of the one that is being read; 0: the roots are */
} search;

/* The links of a released block are no longer in use. owner.c reads their later words. */
static void **block_next_pending(void *block)
{
    return (void **)((char *)block - ESI_HEAP_HEADER_BYTES - ESI_HEAP_LINKS_BYTES);
}

static uint64_t block_releaser(const void *block)
{
    return esi_trailer_of((uintptr_t)block, esi_heap_size(block))->freed.process;
}

/* An empty block has only its right red zone. */
static void block_paint(void *block, enum esi_poison poison)
{
    const uintptr_t start = (uintptr_t)block;
    esi_shadow_set(start, start + MAX(esi_poisoned_bytes(esi_heap_size(block)), ESI_GRANULE), poison);
}

/* ---- the search ---- */

/* A released block keeps only those of the same owner. Its other pointers are mostly stale, and would chain the garbage
 * of all processes together. */
static void search_mark(uintptr_t address)
{
    uintptr_t start = address & ~(uintptr_t)(ESI_GRANULE - 1);
    while (*esi_shadow_of(start - ESI_GRANULE) == ESI_POISON_UNREFERENCED)
        start -= ESI_GRANULE;
    if (search.owner && search.owner != block_releaser((void *)start))
        return;
    block_paint((void *)start, ESI_POISON_FREED);
    *block_next_pending((void *)start) = search.pending;
    search.pending = (void *)start;
}

/* relaxed: other threads may be writing these words. */
static void search_words(const uintptr_t *words, size_t count)
{
    const uintptr_t low = search.low, span = search.high - search.low;
    for (size_t i = 0; i < count; i++) {
        const uintptr_t word = __atomic_load_n(&words[i], __ATOMIC_RELAXED);
        if (word - low < span && esi_shadow_reach(word) && *esi_shadow_of(word) == ESI_POISON_UNREFERENCED)
            search_mark(word);
    }
}

/* Returns how many bytes it has read. */
static size_t search_run(struct esi_quarantined *blocks)
{
    search.low = UINTPTR_MAX;
    search.high = 0;
    search.owner = 0;
    for (const struct esi_quarantined *entry = blocks; entry; entry = entry->next) {
        block_paint(entry->block, ESI_POISON_UNREFERENCED);
        search.low = MIN(search.low, (uintptr_t)entry->block);
        search.high = MAX(search.high, (uintptr_t)entry + 1);
    }
    esi_quarantine_hold(true);
    size_t bytes = esi_roots_visit(search_words);
    esi_quarantine_hold(false);
    while (search.pending) {
        const uintptr_t start = (uintptr_t)search.pending;
        const size_t size = esi_heap_size(search.pending);
        search.owner = block_releaser(search.pending);
        search.pending = *block_next_pending(search.pending);
        esi_roots_visit_range(start, start + size, search_words);
        bytes += esi_heap_footprint((void *)start);
    }
    return bytes;
}

/* ---- the list ---- */

static void released_push(struct esi_quarantined *entry, size_t bytes)
{
    esi_spin_lock(&released.lock);
    entry->next = released.newest;
    released.newest = entry;
    const int64_t before = atomic_load_explicit(&released.bytes_until_due, memory_order_relaxed);
    atomic_store_explicit(&released.bytes_until_due, before - (int64_t)bytes, memory_order_relaxed);
    esi_spin_unlock(&released.lock);
}

bool esi_released_add(void *block, uint64_t process)
{
    if (!esi_heap_release(block, process))
        return false;
    released_push(&esi_trailer_of((uintptr_t)block, esi_heap_size(block))->entry, esi_heap_footprint(block));
    return true;
}

/* NULL: no search is due, or another thread does it. `*is_behind`: the next one is due before that has ended. */
static struct esi_quarantined *released_begin_search(bool *is_behind)
{
    struct esi_quarantined *blocks = NULL;
    esi_spin_lock(&released.lock);
    *is_behind = released.is_searching && -released.bytes_until_due >= released.due_bytes;
    if (!released.is_searching && released.newest && released.bytes_until_due <= 0) {
        blocks = released.newest;
        released.newest = NULL;
        released.bytes_until_due = 0;
        released.is_searching = true;
    }
    esi_spin_unlock(&released.lock);
    return blocks;
}

static void released_end_search(size_t read_bytes)
{
    const size_t due_bytes = MIN(MAX(read_bytes / READ_PER_RELEASED, DUE_BYTES_MIN), DUE_BYTES_MAX);
    esi_spin_lock(&released.lock);
    esi_assert(released.is_searching);
    released.due_bytes = (int64_t)due_bytes;
    released.bytes_until_due += released.due_bytes;
    released.is_searching = false;
    esi_spin_unlock(&released.lock);
}

bool esi_released_collect(void)
{
    bool is_behind;
    if (atomic_load_explicit(&released.bytes_until_due, memory_order_relaxed) > 0)
        return true;
    struct esi_quarantined *blocks = released_begin_search(&is_behind);
    if (!blocks)
        return !is_behind;
    const int saved_errno = errno;
    const size_t read_bytes = search_run(blocks);
    for (struct esi_quarantined *entry = blocks, *next; entry; entry = next) {
        next = entry->next;
        if (*esi_shadow_of((uintptr_t)entry->block) != ESI_POISON_UNREFERENCED) {
            released_push(entry, 0);
            continue;
        }
        block_paint(entry->block, ESI_POISON_FREED);
        esi_heap_quarantine(entry->block);
    }
    released_end_search(read_bytes);
    errno = saved_errno;
    return true;
}

/* A thread that held the lock is gone. The blocks leak. */
static void released_in_child(void)
{
    released.newest = NULL;
    esi_spin_init(&released.lock);
}

void esi_released_start(void)
{
    if (pthread_atfork(NULL, NULL, released_in_child) != 0)
        esi_guarded_refuse("there is no memory to start a guarded build");
}
