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

/* A search is due when the new blocks take an eighth of the memory that the last one has read. So its cost per released
 * byte is constant. */
enum { DUE_BYTES_MIN = 2 << 20, READ_PER_RELEASED = 8 };

static struct {
    struct esi_spin lock; /* guards the other fields; no lock is taken under it */
    struct esi_quarantined *newest;
    _Atomic(int64_t) bytes_until_due; /* relaxed: a hint without the lock */
    int64_t due_bytes;                /* between two searches */
    bool is_announced, is_searching;  /* the next search; the present one */
} released = {.bytes_until_due = DUE_BYTES_MIN, .due_bytes = DUE_BYTES_MIN};

/* Only the thread that searches writes this. */
static struct {
    struct esi_search roots;
    uintptr_t low, high; /* all its blocks lie between these */
    void *pending;       /* referenced blocks whose own pointers are still to be read */
} search;

/* It replaces the first words of the links, which are no longer in use. owner.c reads the later ones. */
struct note {
    void *next_pending;
    bool is_stream; /* its pointers are stale, and would chain all closed streams together */
};

static struct note *block_note(void *block)
{
    return (struct note *)((char *)block - ESI_HEAP_HEADER_BYTES - ESI_HEAP_LINKS_BYTES);
}

/* An empty block has only its right red zone. */
static void block_paint(void *block, enum esi_poison poison)
{
    const uintptr_t start = (uintptr_t)block;
    esi_shadow_set(start, start + MAX(esi_poisoned_bytes(esi_heap_size(block)), ESI_GRANULE), poison);
}

/* ---- the search ---- */

static void search_mark(uintptr_t address)
{
    uintptr_t start = address & ~(uintptr_t)(ESI_GRANULE - 1);
    while (*esi_shadow_of(start - ESI_GRANULE) == ESI_POISON_UNREFERENCED)
        start -= ESI_GRANULE;
    block_paint((void *)start, ESI_POISON_FREED);
    if (block_note((void *)start)->is_stream)
        return;
    block_note((void *)start)->next_pending = search.pending;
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

static void search_run(struct esi_quarantined *blocks, bool (*must_stop)(void))
{
    search.roots.visit = search_words;
    search.roots.must_stop = must_stop;
    search.roots.is_cancelled = false;
    search.low = UINTPTR_MAX;
    search.high = 0;
    for (const struct esi_quarantined *entry = blocks; entry; entry = entry->next) {
        block_paint(entry->block, ESI_POISON_UNREFERENCED);
        search.low = MIN(search.low, (uintptr_t)entry->block);
        search.high = MAX(search.high, (uintptr_t)entry + 1);
    }
    esi_quarantine_hold(true);
    esi_roots_visit(&search.roots);
    esi_quarantine_hold(false);
    while (search.pending) {
        const uintptr_t start = (uintptr_t)search.pending;
        const size_t size = esi_heap_size(search.pending);
        search.pending = block_note(search.pending)->next_pending;
        esi_roots_visit_range(&search.roots, start, start + size);
    }
    for (const struct esi_quarantined *entry = blocks; entry && search.roots.is_cancelled;
         entry = entry->next)
        block_paint(entry->block, ESI_POISON_FREED);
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

bool esi_released_add(void *block, uint64_t process, bool is_stream)
{
    if (!esi_heap_release(block, process))
        return false;
    block_note(block)->is_stream = is_stream;
    released_push(&esi_trailer_of((uintptr_t)block, esi_heap_size(block))->entry, esi_heap_footprint(block));
    return true;
}

enum esi_collection esi_released_check(void)
{
    if (atomic_load_explicit(&released.bytes_until_due, memory_order_relaxed) > 0)
        return ESI_COLLECTION_NOT_DUE;
    enum esi_collection result = ESI_COLLECTION_NOT_DUE;
    esi_spin_lock(&released.lock);
    if (!released.is_searching && !released.is_announced && released.bytes_until_due <= 0)
        result = ESI_COLLECTION_DUE;
    else if (-released.bytes_until_due >=
             MAX(released.due_bytes, search.roots.work_bytes / READ_PER_RELEASED))
        result = released.is_searching ? ESI_COLLECTION_BEHIND : ESI_COLLECTION_OVERDUE;
    released.is_announced |= result == ESI_COLLECTION_DUE;
    esi_spin_unlock(&released.lock);
    return result;
}

/* False: no search is due, or another thread does it. */
static bool released_begin_search(struct esi_quarantined **blocks)
{
    esi_spin_lock(&released.lock);
    const bool begins = !released.is_searching && released.bytes_until_due <= 0;
    if (begins) {
        *blocks = released.newest;
        released.newest = NULL;
        released.bytes_until_due = 0;
        released.is_announced = false;
        released.is_searching = true;
    }
    esi_spin_unlock(&released.lock);
    return begins;
}

static void released_end_search(void)
{
    esi_spin_lock(&released.lock);
    esi_assert(released.is_searching);
    released.due_bytes = MAX(search.roots.work_bytes / READ_PER_RELEASED, DUE_BYTES_MIN);
    released.bytes_until_due += released.due_bytes;
    released.is_searching = false;
    search.roots.work_bytes = 0;
    esi_spin_unlock(&released.lock);
}

/* If the search is not possible now, or is cancelled, all blocks wait for the next one. */
void esi_released_collect(bool (*must_stop)(void))
{
    struct esi_quarantined *blocks;
    if (!released_begin_search(&blocks))
        return;
    const int saved_errno = errno;
    if (blocks && esi_roots_open()) {
        search_run(blocks, must_stop);
        esi_roots_close();
    }
    for (struct esi_quarantined *entry = blocks, *next; entry; entry = next) {
        next = entry->next;
        if (*esi_shadow_of((uintptr_t)entry->block) != ESI_POISON_UNREFERENCED) {
            released_push(entry, 0);
            continue;
        }
        block_paint(entry->block, ESI_POISON_FREED);
        esi_heap_quarantine(entry->block);
    }
    released_end_search();
    errno = saved_errno;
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
