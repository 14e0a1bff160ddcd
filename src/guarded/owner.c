/* guarded/owner.c - lists the blocks and streams of each process that has .owns_allocations.
 *
 * I1  A block is on a list of an owner if and only if its links name that owner.
 * I2  The lock of an owner guards its lists, and the links on them. No thread waits for another lock under it. The
 *     locks are static, so a thread may take that of an owner that has just ended: it then finds that the links have changed.
 * I3  A block never passes from one owner to another.
 *
 * Only links_add() asserts, on links that were just cleared or read. Code without checks may have overwritten
 * older ones, and two threads may free a block at once: neither is an error of this library. */
#include "guarded/owner.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio_ext.h>
#include "base/assert.h"
#include "guarded/block.h"
#include "guarded/released.h"

enum { LOCKS = 251 }; /* a prime, so that all bits of an address choose the lock */

struct links {
    union {
        struct esi_list in_owner;
        uint64_t releaser; /* while `is_released`: the process that closes this stream at its exit */
    };
    _Atomic(struct esi_allocations *) owner;
    enum esi_owned_kind kind;
    bool is_released;
};
_Static_assert(sizeof(struct links) <= ESI_HEAP_LINKS_BYTES, "they lie before the header");

static struct {
    _Alignas(64) pthread_mutex_t mutex;
} locks[LOCKS];

/* In a child of fork() a list may be half changed, and its lock held. Nothing is released there. */
static bool is_abandoned;

static void owner_in_child(void)
{
    for (int i = 0; i < LOCKS; i++) {
        if (pthread_mutex_trylock(&locks[i].mutex) == 0)
            pthread_mutex_unlock(&locks[i].mutex);
        else
            is_abandoned = true;
    }
}

void esi_owner_start(void)
{
    if (pthread_atfork(NULL, NULL, owner_in_child) != 0)
        esi_guarded_refuse("there is no memory to start a guarded build");
}

/* ---- the lists ---- */

static pthread_mutex_t *lock_of(const struct esi_allocations *owner)
{
    return &locks[(uintptr_t)owner % LOCKS].mutex;
}

static struct links *links_of(const void *block)
{
    return (struct links *)((uintptr_t)block - ESI_HEAP_HEADER_BYTES - ESI_HEAP_LINKS_BYTES);
}

static void *block_of(struct esi_list *node)
{
    return (char *)ESI_CONTAINER_OF(node, struct links, in_owner) + ESI_HEAP_LINKS_BYTES +
           ESI_HEAP_HEADER_BYTES;
}

/* Returns the owner of `block`, with its lock taken, or NULL. acquire: pairs with the release in links_remove(), after
 * which the caller may free the block. */
static struct esi_allocations *owner_lock_by_block(const void *block)
{
    _Atomic(struct esi_allocations *) *slot = &links_of(block)->owner;
    struct esi_allocations *owner = atomic_load_explicit(slot, memory_order_acquire);
    if (!owner || is_abandoned)
        return NULL;
    pthread_mutex_lock(lock_of(owner));
    if (atomic_load_explicit(slot, memory_order_relaxed)) /* I3 */
        return owner;
    pthread_mutex_unlock(lock_of(owner));
    return NULL;
}

/* Drops the lock, and adds `bytes` to the figure of the process. The owner may be gone afterwards. */
static void owner_unlock(struct esi_allocations *owner, int64_t bytes)
{
    const uint64_t process = owner->process;
    pthread_mutex_unlock(lock_of(owner));
    esi_runtime.charge(process, bytes);
    __asm__ volatile(""); /* no tail call: a kill spares the runtime only while this frame is its caller */
}

/* Each returns the bytes to be charged. The caller holds the lock. */
static int64_t links_add(struct esi_allocations *owner, void *block, enum esi_owned_kind kind)
{
    struct links *links = links_of(block);
    esi_assert(kind != ESI_OWNED_NOTHING);
    esi_assert(
        !atomic_load_explicit(&links->owner, memory_order_relaxed)); /* I1, I3. relaxed: only compared */
    links->kind = kind;
    if (kind == ESI_OWNED_BLOCK || kind == ESI_OWNED_COUNTED)
        esi_list_push_back(&owner->blocks, &links->in_owner);
    else if (kind == ESI_OWNED_COOKIE)
        esi_list_push_front(&owner->streams, &links->in_owner);
    else if (kind == ESI_OWNED_FLUSHED)
        esi_list_push_back(&owner->flushed, &links->in_owner);
    else
        esi_list_push_back(&owner->streams, &links->in_owner);
    atomic_store_explicit(&links->owner, owner, memory_order_relaxed); /* the program publishes the block */
    return (int64_t)esi_heap_footprint(block);
}

static int64_t links_remove(void *block)
{
    struct links *links = links_of(block);
    const size_t bytes = esi_heap_footprint(block);
    esi_list_remove(&links->in_owner);
    atomic_store_explicit(&links->owner, NULL, memory_order_release);
    return -(int64_t)bytes;
}

/* ---- blocks ---- */

static void owner_add(struct esi_allocations *owner, void *block, enum esi_owned_kind kind)
{
    pthread_mutex_lock(lock_of(owner));
    owner_unlock(owner, links_add(owner, block, kind));
}

void *esi_owner_alloc(struct esi_allocations *owner, struct esi_heap_request *request)
{
    request->has_links = true;
    void *block = esi_heap_alloc(request);
    if (block)
        owner_add(owner, block, owner->is_called_back ? ESI_OWNED_COUNTED : ESI_OWNED_BLOCK);
    return block;
}

static bool address_has_links(const void *address)
{
    return esi_heap_is_block(address) && esi_heap_has_links(address);
}

void esi_owner_adopt(struct esi_allocations *owner, void *block, enum esi_owned_kind kind)
{
    if (!esi_owner_has(NULL, block))
        return;
    owner->admitted_bytes -= (int64_t)esi_heap_footprint(block);
    owner_add(owner, block, kind);
}

/* relaxed: only the caller's process gives a block to its owner. */
bool esi_owner_has(const struct esi_allocations *owner, const void *address)
{
    return address_has_links(address) &&
           atomic_load_explicit(&links_of(address)->owner, memory_order_relaxed) == owner;
}

bool esi_owner_has_stream(const struct esi_allocations *owner, const void *stream)
{
    return esi_owner_has(owner, stream) && links_of(stream)->kind != ESI_OWNED_FLUSHED;
}

bool esi_owner_free(void *block, const struct esi_call_site *site)
{
    struct esi_allocations *owner = owner_lock_by_block(block);
    if (owner)
        owner_unlock(owner, links_remove(block));
    if (links_of(block)->is_released)
        return esi_released_add(block, links_of(block)->releaser, true);
    return esi_heap_free(block, site);
}

/* The footprint stays. The lock keeps the end of the owner from reading a size that changes. */
bool esi_owner_resize(void *block, size_t size)
{
    const struct esi_allocations *owner = owner_lock_by_block(block);
    const bool is_resized = esi_heap_resize(block, size);
    if (owner)
        pthread_mutex_unlock(lock_of(owner));
    return is_resized;
}

void *esi_owner_alloc_beside(void *block, struct esi_heap_request *request)
{
    request->has_links = true;
    void *other = esi_heap_alloc(request);
    struct esi_allocations *owner = other ? owner_lock_by_block(block) : NULL;
    if (owner)
        owner_unlock(owner, links_add(owner, other, links_of(block)->kind));
    return other;
}

/* ---- for the runtime ---- */

enum esi_owned_kind esi_owner_disown(struct esi_allocations *owner, void *address)
{
    if (!esi_owner_has(owner, address) || !owner_lock_by_block(address))
        return ESI_OWNED_NOTHING;
    const enum esi_owned_kind kind = links_of(address)->kind;
    owner_unlock(owner, links_remove(address));
    return kind;
}

/* Locks a stream if it has output that is safe to write. The owner's lock keeps its memory valid until then. Another
 * thread may close it at any time, but pending output shows that fclose() has yet to take the stream's lock. */
static bool stream_lock_for_flush(FILE *file)
{
    if (ftrylockfile(file) != 0)
        return false;
    const struct esi_stack_span stack = esi_runtime.stack();
    const bool is_buffer_gone = (uintptr_t)file->_IO_buf_base - stack.low < stack.high - stack.low;
    const bool has_locking = __fsetlocking(file, FSETLOCKING_QUERY) == FSETLOCKING_INTERNAL;
    if (has_locking && !is_buffer_gone && __fpending(file) > 0)
        return true;
    (void)funlockfile(file); /* it cannot fail */
    return false;
}

void esi_owner_leave_streams(struct esi_allocations *owner, bool flushes)
{
    for (;;) {
        pthread_mutex_lock(lock_of(owner));
        if (esi_list_is_empty(&owner->flushed)) {
            pthread_mutex_unlock(lock_of(owner));
            return;
        }
        FILE *file = block_of(owner->flushed.next);
        const bool is_locked = flushes && stream_lock_for_flush(file);
        owner_unlock(owner, links_remove(file));
        if (is_locked) {
            (void)fflush_unlocked(file); /* the stream keeps the error */
            (void)funlockfile(file);     /* it cannot fail */
        }
    }
}

/* Returns a stream of fopencookie(), or else the newest, as exit() does. fclose() searches libc's list from there. */
static void *owner_find_stream(struct esi_allocations *owner)
{
    if (esi_list_is_empty(&owner->streams))
        return NULL;
    void *first = block_of(owner->streams.next);
    return links_of(first)->kind == ESI_OWNED_COOKIE ? first : block_of(owner->streams.prev);
}

void *esi_owner_take_stream(struct esi_allocations *owner, enum esi_owned_kind *kind)
{
    pthread_mutex_lock(lock_of(owner));
    void *stream = owner_find_stream(owner);
    if (!stream) {
        pthread_mutex_unlock(lock_of(owner));
        return NULL;
    }
    struct links *links = links_of(stream);
    const int64_t bytes = links_remove(stream);
    *kind = links->kind;
    links->releaser = owner->process;
    links->is_released = *kind != ESI_OWNED_COOKIE && !owner->releases_nothing;
    owner_unlock(owner, bytes);
    return stream;
}

/* The figure of the process ends with it, and needs no credit. */
bool esi_owner_release_blocks(struct esi_allocations *owner, int count)
{
    for (int i = 0; i < count; i++) {
        pthread_mutex_lock(lock_of(owner));
        void *block = esi_list_is_empty(&owner->blocks) ? NULL : block_of(owner->blocks.prev);
        const bool is_owned = block && links_of(block)->kind == ESI_OWNED_BLOCK;
        if (block && !is_owned)
            owner->left_site = esi_header_of(block)->allocated;
        if (block)
            links_remove(block);
        pthread_mutex_unlock(lock_of(owner));
        if (!block)
            return false;
        if (is_owned && !owner->releases_nothing)
            esi_released_add(block, owner->process, false);
    }
    return true;
}
