/* slab.c - allocates and frees channels, in slabs that hold nothing else.
 *
 * A free channel is in the central list, or in the cache of a scheduler. A cache takes the central lock only to
 * move a batch. */
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "chan/chan.h"
#include "proc/node/hooks.h"
#include "proc/process/charge.h"
#include "proc/process/memory.h"
#include "proc/schedule/current.h"
#include "proc/schedule/enter.h"

/* slab_release() holds a lock for each channel, and ThreadSanitizer knows at most 64 of a thread. */
enum { SLAB_CHANNELS = ESI_TSAN ? 32 : 128, SLAB_BYTES = SLAB_CHANNELS * sizeof(struct esi_chan) };

/* What must outlast the pages of a free channel, so that no old handle matches a later channel. */
struct slab_saved {
    uint16_t generation, step; /* step: the high half of `stage` */
};

/* The slabs are never unmapped, so each may be read without the lock. */
struct slab {
    struct slab *next;
    struct esi_chan *first;
    _Atomic int usable;                 /* channels that have generations left. seq_cst */
    _Atomic(struct slab_saved *) saved; /* not NULL: a trim has released its pages. Written under the lock */
    struct slab *next_released;
};
static _Atomic(struct slab *) slabs; /* newest first; written under the lock */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;                 /* guards the list and `stock` */
static struct esi_list free_channels = {&free_channels, &free_channels}; /* through waiting[0] */

static struct {
    size_t count, low; /* of free_channels; the minimum of `count` since the last trim began */
    struct slab *released;
    struct slab *trim_next;
    size_t trim_left; /* slabs that the trim may still release; 0: there is no trim */
} stock;

enum { CACHE_CHANNELS = 32, BATCH_CHANNELS = CACHE_CHANNELS / 2 };

/* The holder of the scheduler uses it, and a trim empties it. */
struct cache {
    _Alignas(64) _Atomic(bool) is_taken; /* guards the rest. No thread waits for it */
    int count;
    struct esi_chan *channels[CACHE_CHANNELS]; /* the newest last */
};
static struct cache caches[ESI_SCHEDULERS_MAX];

/* Makes the channels of a released slab free ones again. Under the lock. */
static void slab_restore(struct slab *slab)
{
    struct slab_saved *saved = atomic_exchange(&slab->saved, NULL);
    for (int i = 0; i < SLAB_CHANNELS; i++) {
        struct esi_chan *chan = slab->first + i;
        esi_spin_lock(&chan->lock);
        chan->generation = saved[i].generation;
        chan->stage = (uint32_t)saved[i].step << 16;
        esi_list_push_back(&free_channels, &chan->waiting[0]);
        esi_spin_unlock(&chan->lock);
    }
    free(saved);
}

static bool add_slab(void)
{
    if (stock.released) {
        slab_restore(stock.released);
        stock.released = stock.released->next_released;
        return true;
    }
    struct slab *slab = esi_alloc(sizeof *slab);
    void *first = slab ? mmap(NULL, SLAB_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                       : MAP_FAILED;
    if (first == MAP_FAILED) {
        esi_free(slab);
        return false;
    }
    esi_assert(esi_chan_of(first) == first); /* a handle needs the high and the low bits */
    *slab = (struct slab){
        .next = atomic_load_explicit(&slabs, memory_order_relaxed), .first = first, .usable = SLAB_CHANNELS};
    for (int i = 0; i < SLAB_CHANNELS; i++) {
        struct esi_chan *chan = slab->first + i;
        esi_spin_init(&chan->lock);
        atomic_init(&chan->generation, 1);
        esi_list_push_back(&free_channels, &chan->waiting[0]);
    }
    /* release: pairs with the acquire in esi_chan_each(). */
    atomic_store_explicit(&slabs, slab, memory_order_release);
    return true;
}

void esi_chan_each(void (*visit)(struct esi_chan *chan, void *context), void *context)
{
    for (struct slab *slab = atomic_load_explicit(&slabs, memory_order_acquire); slab; slab = slab->next)
        for (int i = 0; i < SLAB_CHANNELS && slab->usable > 0 && !slab->saved; i++) {
            struct esi_chan *chan = slab->first + i;
            esi_spin_lock(&chan->lock);
            if (chan->size > 0)
                visit(chan, context);
            esi_spin_unlock(&chan->lock);
        }
}

/* ---- the central list; under the lock ---- */

static struct esi_chan *stock_take(void)
{
    if (!stock.count && add_slab())
        stock.count = SLAB_CHANNELS;
    if (!stock.count)
        return NULL;
    if (--stock.count < stock.low)
        stock.low = stock.count;
    return ESI_CONTAINER_OF(esi_list_pop_front(&free_channels), struct esi_chan, waiting[0]);
}

static void stock_give(struct esi_chan *chan)
{
    esi_list_push_back(&free_channels, &chan->waiting[0]);
    stock.count++;
}

/* ---- caches ---- */

/* acquire: pairs with the release in cache_release(). */
static bool cache_try(struct cache *cache)
{
    return !atomic_exchange_explicit(&cache->is_taken, true, memory_order_acquire);
}

static void cache_release(struct cache *cache)
{
    atomic_store_explicit(&cache->is_taken, false, memory_order_release);
}

/* NULL: the calling thread holds no scheduler, or a trim has the cache. */
static struct cache *cache_take_own(void)
{
    const int index = esi_current_scheduler();
    return index != ESI_NO_SCHEDULER && cache_try(&caches[index]) ? &caches[index] : NULL;
}

/* Gives the `count` oldest channels to the central list. Under the lock. */
static void cache_drain(struct cache *cache, int count)
{
    esi_assert(count <= cache->count);
    for (int i = 0; i < count; i++)
        stock_give(cache->channels[i]);
    cache->count -= count;
    for (int i = 0; i < cache->count; i++)
        cache->channels[i] = cache->channels[count + i];
}

struct esi_chan *esi_chan_take_free(void)
{
    struct cache *cache = cache_take_own();
    struct esi_chan *chan;
    if (cache && cache->count > 0) {
        chan = cache->channels[--cache->count];
    } else {
        pthread_mutex_lock(&lock);
        chan = stock_take();
        while (cache && cache->count < BATCH_CHANNELS && stock.count > 0)
            cache->channels[cache->count++] = stock_take();
        pthread_mutex_unlock(&lock);
    }
    if (cache)
        cache_release(cache);
    return chan;
}

static void chan_give_free(struct esi_chan *chan)
{
    struct cache *cache = cache_take_own();
    if (!cache) {
        pthread_mutex_lock(&lock);
        stock_give(chan);
        pthread_mutex_unlock(&lock);
        return;
    }
    if (cache->count == CACHE_CHANNELS) {
        pthread_mutex_lock(&lock);
        cache_drain(cache, BATCH_CHANNELS);
        pthread_mutex_unlock(&lock);
    }
    cache->channels[cache->count++] = chan;
    cache_release(cache);
}

/* ---- channels ---- */

/* A channel has no space for both its values and its maker. */
struct buffer {
    uint64_t maker;
    size_t charged_bytes;
    uint8_t values[];
};

static void chan_charge(struct esi_chan *chan, struct buffer *buffer)
{
    const uint64_t maker = esi_current_id();
    const size_t bytes = sizeof *chan + (size_t)chan->size * chan->capacity;
    chan->has_buffer = buffer != NULL;
    if (buffer) {
        *buffer = (struct buffer){maker, bytes};
        chan->values = buffer->values;
    } else {
        chan->maker = maker;
    }
    if (maker)
        esi_memory_charge(maker, ESI_CHARGE_CHANNELS, bytes);
}

/* Credits the maker, and gives the caller the buffer, or NULL. A second call does nothing. With the lock. */
static struct buffer *chan_take_buffer(struct esi_chan *chan)
{
    struct buffer *buffer = NULL;
    if (chan->has_buffer)
        buffer = (struct buffer *)(void *)(chan->values - offsetof(struct buffer, values));
    const uint64_t maker = buffer ? buffer->maker : chan->maker;
    if (maker)
        esi_memory_credit(maker, ESI_CHARGE_CHANNELS, buffer ? buffer->charged_bytes : sizeof *chan);
    chan->has_buffer = false;
    chan->maker = 0;
    return buffer;
}

struct esi_chan *esi_chan_make(size_t size, size_t capacity)
{
    struct buffer *buffer = capacity > 0 ? esi_alloc(sizeof *buffer + size * capacity) : NULL;
    struct esi_chan *chan = buffer || capacity == 0 ? esi_chan_take_free() : NULL;
    if (!chan) {
        esi_free(buffer);
        return NULL;
    }
    esi_spin_lock(&chan->lock); /* a process with an old handle may read it now */
    esi_assert(chan->size == 0);
    esi_assert(chan->generation != 0);
    chan->is_closed[0] = chan->is_closed[1] = chan->is_shared[0] = chan->is_shared[1] = false;
    chan->size = (uint32_t)size;
    atomic_store_explicit(&chan->plain_size, chan->size, memory_order_relaxed); /* see esi_value_is_plain() */
    chan->capacity = (uint32_t)capacity;
    chan->count = chan->first = 0;
    chan_charge(chan, buffer);
    for (int end = 0; end < 2; end++) {
        esi_list_init(&chan->waiting[end]);
        atomic_store_explicit(&chan->owner[end], 0, memory_order_relaxed);
    }
    chan->reason = es_none();
    chan->payload = (struct esi_payload){0};
    chan->back = NULL;
    chan->senders = 0; /* and the fields of a conversation */
    chan->is_barrier = false;
    chan->abandoned = 0;
    chan->has_lost_sender = false;
    esi_spin_unlock(&chan->lock);
    return chan;
}

/* The parts of a channel that are freed without the lock: a value may have an end of another channel. */
struct remains {
    struct esi_payload payload;
    struct buffer *buffer;
    uint32_t size, capacity, count, first;
    es_term reason;
};

static void free_remains(const struct remains *r)
{
    for (uint32_t i = 0; r->payload.kind && i < r->count; i++)
        esi_payload_free(r->payload, r->buffer->values + (size_t)((r->first + i) % r->capacity) * r->size);
    esi_free(r->buffer);
    esi_drop_outside(r->reason);
}

/* From here on no handle matches, nor an endpoint (contract/runtime/conversation.c: the number of the step is
 * in the high half). */
static void next_generation(struct esi_chan *chan)
{
    uint32_t stage = atomic_load_explicit(&chan->stage, memory_order_relaxed);
    if (chan->back)
        atomic_store_explicit(&chan->stage, stage + (UINT32_C(1) << 16), memory_order_relaxed);
    chan->back = NULL;
    const uint16_t next = esi_generation_next(chan->generation);
    chan->generation = next > chan->generation ? next : 0; /* no handle has 0 */
}

/* The kernel takes the pages of a slab without usable channels back. An old handle then finds zeros there: a
 * free lock, and the generation 0. The lock of libc, for ThreadSanitizer, is not free at 0. */
static void slab_retire_channel(const struct esi_chan *chan)
{
    struct slab *slab = atomic_load_explicit(&slabs, memory_order_acquire);
    while ((uintptr_t)chan - (uintptr_t)slab->first >= SLAB_BYTES)
        slab = slab->next;
    esi_assert(slab->usable > 0);
    if (--slab->usable == 0 && !ESI_TSAN)
        (void)madvise(slab->first, SLAB_BYTES, MADV_DONTNEED); /* at worst the pages stay */
}

void esi_chan_unlock_and_free(struct esi_chan *chan)
{
    esi_assert(chan->is_closed[ESI_CHAN_IN]);
    if (chan->size == 0) {
        esi_spin_unlock(&chan->lock);
        return;
    }
    struct remains r = {.payload = chan->payload,
                        .size = chan->size,
                        .capacity = chan->capacity,
                        .count = chan->count,
                        .first = chan->first};
    r.buffer = chan_take_buffer(chan);
    chan->count = 0;
    bool is_over = chan->is_closed[ESI_CHAN_OUT] && esi_list_is_empty(&chan->waiting[0]) &&
                   esi_list_is_empty(&chan->waiting[1]);
    if (is_over) {
        next_generation(chan);
        chan->size = 0; /* it is in the list of free ones */
        r.reason = chan->reason;
        chan->reason = es_none();
    }
    const bool is_used_up = chan->generation == 0;
    esi_spin_unlock(&chan->lock);
    free_remains(&r);
    if (is_used_up)
        slab_retire_channel(chan);
    else if (is_over)
        chan_give_free(chan);
}

/* ---- trim ---- */

/* Locks a channel if it is in free_channels. Under the lock. */
static bool slab_lock_if_free(struct esi_chan *chan)
{
    if (!esi_spin_try(&chan->lock))
        return false;
    if (chan->size == 0 && chan->generation != 0 && esi_list_is_linked(&chan->waiting[0]))
        return true;
    esi_spin_unlock(&chan->lock);
    return false;
}

/* Releases the pages of a slab if all its channels are free. A process with an old handle may take a channel's
 * lock at any time. So this thread holds them all, and the kernel's zeros unlock them. Under the lock. */
static void slab_release(struct slab *slab)
{
    int locked = 0;
    while (locked < SLAB_CHANNELS && slab_lock_if_free(slab->first + locked))
        locked++;
    /* Not esi_alloc(): the failure that a test injects is for the program. */
    struct slab_saved *saved = locked == SLAB_CHANNELS ? malloc(SLAB_CHANNELS * sizeof *saved) : NULL;
    if (saved) {
        for (int i = 0; i < SLAB_CHANNELS; i++) {
            struct esi_chan *chan = slab->first + i;
            saved[i] = (struct slab_saved){chan->generation, (uint16_t)(chan->stage >> 16)};
            esi_list_remove(&chan->waiting[0]);
        }
        slab->saved = saved;
        slab->next_released = stock.released;
        stock.released = slab;
        stock.count -= SLAB_CHANNELS;
        stock.low -= MIN(stock.low, SLAB_CHANNELS);
        stock.trim_left--;
        if (!ESI_TSAN && madvise(slab->first, SLAB_BYTES, MADV_DONTNEED) == 0)
            return;
    }
    while (locked > 0)
        esi_spin_unlock(&slab->first[--locked].lock);
}

/* Each channel in a cache would keep its slab. Under the lock. */
static void slab_drain_caches(void)
{
    for (struct cache *cache = caches; cache < caches + esi_scheduler_count(); cache++) {
        if (!cache_try(cache))
            continue;
        cache_drain(cache, cache->count);
        cache_release(cache);
    }
}

/* Releases as many slabs as were not needed since the last trim, less a few. */
static bool slab_trim(void)
{
    enum { KEPT_SLABS = 4 };
    pthread_mutex_lock(&lock);
    if (!stock.trim_left) {
        stock.trim_left = MAX(stock.low / SLAB_CHANNELS, KEPT_SLABS) - KEPT_SLABS;
        stock.trim_next = slabs;
        if (stock.trim_left)
            slab_drain_caches();
        stock.low = stock.count;
    } else if (stock.trim_next) {
        if (!stock.trim_next->saved && stock.trim_next->usable == SLAB_CHANNELS)
            slab_release(stock.trim_next);
        stock.trim_next = stock.trim_next->next;
    } else {
        stock.trim_left = 0;
    }
    const bool has_more = stock.trim_left;
    pthread_mutex_unlock(&lock);
    return has_more;
}

__attribute__((constructor(150))) static void slab_register(void)
{
    static struct esi_node_hooks hooks = {.trim = slab_trim};
    esi_node_hooks_add(&hooks);
}
