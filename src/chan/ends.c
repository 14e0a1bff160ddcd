/* ends.c - records the ends of channels that a process has, and the barriers in which it is enrolled. */
#include "base/alloc.h"
#include "base/assert.h"
#include "chan/waiter.h"
#include "proc/process/process.h"

enum { REMOVED = 1 };

static uint32_t ends_slot(const struct esi_chan_waiter *waiter, uint64_t handle)
{
    esi_check(__builtin_popcount(waiter->end_capacity) == 1);
    uint32_t at = (uint32_t)((handle * UINT64_C(0x9e3779b97f4a7c15)) >> 32) & (waiter->end_capacity - 1);
    while (waiter->ends[at] && waiter->ends[at] != handle)
        at = (at + 1) & (waiter->end_capacity - 1);
    return at;
}

/* relaxed: if the end has moved on, this process may have it again later, and records it then. */
static bool is_still_owned(const struct esi_chan_waiter *waiter, uint64_t handle)
{
    if (handle <= REMOVED)
        return false;
    const void *pointer = (const void *)(uintptr_t)handle;
    struct esi_chan *chan = esi_chan_of(pointer);
    return chan->generation == esi_chan_generation(pointer) &&
           (esi_handle_kind(pointer) == ESI_HANDLE_OTHER || esi_handle_kind(pointer) == ESI_HANDLE_WHOLE ||
            esi_chan_owner(chan, esi_end_of(pointer)) == waiter->process->id);
}

static es_err ends_grow(struct esi_chan_waiter *waiter)
{
    uint32_t owned = 0;
    for (uint32_t i = 0; i < waiter->end_capacity; i++)
        owned += is_still_owned(waiter, waiter->ends[i]);
    uint64_t *old = waiter->ends;
    uint32_t old_capacity = waiter->end_capacity, capacity = 4;
    while (capacity < 3 * (owned + 1))
        capacity *= 2;
    uint64_t *ends = esi_alloc_zeroed(capacity, sizeof *ends);
    if (!ends)
        return ES_ENOMEM;
    waiter->ends = ends;
    waiter->end_capacity = capacity;
    waiter->end_count = 0;
    for (uint32_t i = 0; i < old_capacity; i++)
        if (is_still_owned(waiter, old[i])) {
            ends[ends_slot(waiter, old[i])] = old[i];
            waiter->end_count++;
        }
    esi_free(old);
    return ES_OK;
}

static es_err ends_add(struct esi_chan_waiter *waiter, const void *pointer)
{
    uint64_t handle = (uint64_t)(uintptr_t)pointer;
    if (3 * (waiter->end_count + 1) > 2 * waiter->end_capacity && ends_grow(waiter) != ES_OK)
        return ES_ENOMEM;
    uint32_t at = ends_slot(waiter, handle);
    waiter->end_count += waiter->ends[at] == 0;
    waiter->ends[at] = handle;
    esi_assert(waiter->end_count < waiter->end_capacity); /* a free slot ends each search */
    return ES_OK;
}

/* Returns the entry by which the process is a sender of `chan`; NULL: it is none. */
static uint64_t *sender_find(const struct esi_chan_waiter *waiter, const struct esi_chan *chan)
{
    const uint64_t handle = (uintptr_t)esi_handle_make(chan, chan->generation, ESI_HANDLE_WHOLE);
    uint64_t *entry = waiter->end_capacity ? &waiter->ends[ends_slot(waiter, handle)] : NULL;
    return entry && *entry ? entry : NULL;
}

static es_err sender_add(struct esi_chan_waiter *waiter, struct esi_chan *chan)
{
    if (sender_find(waiter, chan))
        return ES_OK;
    const es_err error = ends_add(waiter, esi_handle_make(chan, chan->generation, ESI_HANDLE_WHOLE));
    chan->senders += error == ES_OK;
    return error;
}

void esi_chan_waiter_remove_sender(struct esi_chan_waiter *waiter, struct esi_chan *chan)
{
    uint64_t *entry = sender_find(waiter, chan);
    if (entry) {
        esi_assert(chan->senders > 0);
        *entry = REMOVED;
        chan->senders--;
    }
}

es_err esi_chan_waiter_take_other_end(struct esi_chan *chan, int end, struct esi_chan_waiter *waiter)
{
    uint64_t id = waiter->process->id;
    if (esi_chan_owner(chan, end) == id) { /* the first use by its maker */
        atomic_store_explicit(&chan->owner[end], id, memory_order_relaxed);
        return ES_OK;
    }
    if (chan->is_shared[end]) {
        waiter->last_shared[end] = chan;
        return end == ESI_CHAN_OUT ? sender_add(waiter, chan) : ES_OK;
    }
    if (!esi_list_is_empty(&chan->waiting[end]))
        return ES_EBUSY;
    es_err error = ends_add(waiter, esi_chan_handle(chan, end));
    if (error == ES_OK)
        atomic_store_explicit(&chan->owner[end], id, memory_order_relaxed);
    return error;
}

es_err esi_chan_waiter_take_both(struct esi_chan *chan, struct esi_chan_waiter *waiter)
{
    esi_spin_lock(&chan->lock);
    es_err error = esi_chan_waiter_take_end(chan, ESI_CHAN_IN, waiter);
    if (error == ES_OK)
        error = esi_chan_waiter_take_end(chan, ESI_CHAN_OUT, waiter);
    for (int end = 0; end < 2 && error == ES_OK; end++)
        atomic_store_explicit(&chan->owner[end], waiter->process->id | ESI_END_UNUSED, memory_order_relaxed);
    chan->is_closed[ESI_CHAN_IN] = chan->is_closed[ESI_CHAN_OUT] = error != ES_OK;
    esi_chan_unlock_or_free(chan);
    return error;
}

static uint64_t barrier_handle(const struct esi_chan *barrier)
{
    return (uint64_t)(uintptr_t)esi_handle_make(barrier, barrier->generation, ESI_HANDLE_OTHER);
}

bool esi_chan_waiter_has_barrier(const struct esi_chan_waiter *waiter, const struct esi_chan *barrier)
{
    return waiter->end_capacity && waiter->ends[ends_slot(waiter, barrier_handle(barrier))];
}

es_err esi_chan_waiter_add_barrier(struct esi_chan_waiter *waiter, const struct esi_chan *barrier)
{
    return ends_add(waiter, (const void *)(uintptr_t)barrier_handle(barrier));
}

void esi_chan_waiter_remove_barrier(struct esi_chan_waiter *waiter, const struct esi_chan *barrier)
{
    esi_assert(esi_chan_waiter_has_barrier(waiter, barrier));
    waiter->ends[ends_slot(waiter, barrier_handle(barrier))] = REMOVED;
}
