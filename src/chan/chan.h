/* chan/chan.h - a channel: values that wait in it, and processes that wait for it.
 *
 * Only another channel reuses the memory of a channel. So an old handle can be followed, and shows by its
 * generation that the channel is gone. No generation comes twice: memory that has had them all is not used
 * again.
 *
 * A channel's lock guards all its fields. While it is held no other lock is taken, but for the locks of other
 * channels, in the order of their addresses (alt.c), and those that wake a process. */
#ifndef CHAN_CHAN_H
#define CHAN_CHAN_H

#include <engset/chan.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include "base/list.h"
#include "chan/payload.h"
#include "platform/spin.h"

struct esi_process;

/* The low bits of an address are free for the handle. */
enum { ESI_CHAN_ALIGNMENT = 64, ESI_CHAN_GENERATION_AT = 48 };

struct esi_chan {
    _Alignas(ESI_CHAN_ALIGNMENT) struct esi_spin lock;
    _Atomic(uint16_t) generation;    /* esi_generation_next(); written under the lock */
    bool is_closed[2], is_shared[2]; /* by end: ESI_CHAN_IN, ESI_CHAN_OUT */
    bool is_barrier;                 /* barrier.h */
    bool has_buffer : 1;             /* `values` is valid, not `maker` */
    uint8_t abandoned : 2;           /* a bit for each end: closed by an exit, and not logged yet */
    bool has_lost_sender : 1;        /* the exit of a sender has closed the sending end */
    uint32_t size, capacity;         /* the bytes of a value, and how many may wait here */
    uint32_t count, first;           /* the values in `values`, which is a ring */
    _Atomic(uint32_t) plain_size;    /* `size`; 0: the values are boxed (boxed_value.h) */
    union {
        uint8_t *values;
        uint64_t maker; /* the id of the process that is charged for it; 0: none */
    };
    struct esi_list waiting[2]; /* struct esi_clause, in the order in which they came */
    _Atomic(uint64_t)
        owner[2]; /* the id of the process that has used the end last. relaxed: a hint without the lock */
    /* The reason for closing, in memory of esi_keep_outside(). While both ends are open: the first abnormal
     * exit reason of a sender on the shared end, or es_none(). */
    es_term reason;
    struct esi_payload payload;

    /* One direction of a conversation, for the side that receives: contract/runtime/conversation.c. */
    struct esi_chan *back;   /* the other direction */
    _Atomic(uint32_t) stage; /* the number of the step in the high half, and the state */
    union {
        struct {
            uint16_t level; /* how many levels of the contract both sides know */
            bool is_remote; /* the other side is on another node */
            uint8_t side;   /* ESI_CLIENT or ESI_SERVER */
        };
        uint32_t senders; /* of a plain channel: the processes that use its shared sending end */
    };
};

_Static_assert(sizeof(struct esi_chan) <= 128, "an idle end takes 64 bytes");
_Static_assert(_Alignof(struct esi_chan) % 64 == 0, "two channels share no cache line");

/* Set in `owner` while the maker of the channel has the end and has not used it. Its first use so misses the
 * fast path, and clears the bit. Pids have 61 bits. */
#define ESI_END_UNUSED (UINT64_C(1) << 63)

/* `owner` of a shared end after es_chan_close_after_senders(). */
#define ESI_OWNED_BY_SENDERS ESI_END_UNUSED

/* The id of the process that has the end, used or not; 0: none. relaxed: a hint without the lock. */
static inline uint64_t esi_chan_owner(const struct esi_chan *chan, int end)
{
    return atomic_load_explicit(&chan->owner[end], memory_order_relaxed) & ~ESI_END_UNUSED;
}

/* ---- handles: what the program has instead of a pointer ---- */

/* A handle has the address, the generation in its high bits, and the end in its low bits. */
static inline struct esi_chan *esi_chan_of(const void *handle)
{
    const uint64_t mask = (UINT64_C(1) << ESI_CHAN_GENERATION_AT) - ESI_CHAN_ALIGNMENT;
    return (struct esi_chan *)(uintptr_t)((uint64_t)(uintptr_t)handle & mask);
}

/* Neither 0 nor 0xffff: a handle shows by its high bits that it is no pointer, and no small number. */
static inline uint16_t esi_generation_next(uint16_t generation)
{
    return generation >= UINT16_MAX - 1 ? 1 : (uint16_t)(generation + 1);
}

static inline uint16_t esi_chan_generation(const void *handle)
{
    return (uint16_t)((uint64_t)(uintptr_t)handle >> ESI_CHAN_GENERATION_AT);
}

/* The low bits of a handle: the whole channel (0), an end, or an endpoint or a barrier's member. */
enum { ESI_HANDLE_WHOLE, ESI_HANDLE_IN, ESI_HANDLE_OUT, ESI_HANDLE_OTHER };

static inline unsigned esi_handle_kind(const void *handle)
{
    return (uintptr_t)handle & 3;
}

/* False for NULL, pointers and small numbers. */
static inline bool esi_handle_is_well_formed(const void *handle)
{
    const uint16_t generation = esi_chan_generation(handle);
    return generation != 0 && generation != UINT16_MAX &&
           (uintptr_t)handle % ESI_CHAN_ALIGNMENT <= ESI_HANDLE_OTHER;
}

static inline void *esi_handle_make(const struct esi_chan *chan, uint16_t generation, unsigned kind)
{
    return (void *)(uintptr_t)((uint64_t)(uintptr_t)chan | kind |
                               (uint64_t)generation << ESI_CHAN_GENERATION_AT);
}

/* The handle of an end. The caller holds the lock, or owns the end. */
static inline void *esi_chan_handle(const struct esi_chan *chan, int end)
{
    return esi_handle_make(chan, chan->generation, end == ESI_CHAN_IN ? ESI_HANDLE_IN : ESI_HANDLE_OUT);
}

/* A wild pointer faults here, as the program's own error, and not within the runtime. */
static inline void esi_chan_probe(const void *handle, const void *value)
{
    /* relaxed: the lock decides whether it is the same channel. */
    (void)atomic_load_explicit((const volatile _Atomic(uint16_t) *)&esi_chan_of(handle)->generation,
                               memory_order_relaxed);
    (void)*(const volatile uint8_t *)value;
}

/* ---- the lock ---- */

/* Locks the channel of `handle`. False: it is gone, and not locked. */
static inline bool esi_chan_lock(struct esi_chan *chan, const void *handle)
{
    esi_spin_lock(&chan->lock);
    if (chan->generation == esi_chan_generation(handle))
        return true;
    esi_spin_unlock(&chan->lock);
    return false;
}

static inline void esi_chan_unlock(struct esi_chan *chan)
{
    esi_spin_unlock(&chan->lock);
}

/* With the lock. */
static inline bool esi_chan_is_open(const struct esi_chan *chan)
{
    return !chan->is_closed[ESI_CHAN_IN] && !chan->is_closed[ESI_CHAN_OUT];
}

/* Sets the reason, unless an end is closed. With the lock. Returns the term that is left over, which the
 * caller passes to esi_drop_outside() after it has unlocked. */
static inline es_term esi_chan_swap_reason(struct esi_chan *chan, es_term reason)
{
    if (!esi_chan_is_open(chan))
        return reason;
    const es_term old = chan->reason;
    chan->reason = reason;
    return old;
}

/* ---- its memory (slab.c) ---- */

/* Returns the memory of a channel that is gone, or new memory; NULL: there is none. All fields but the lock
 * and the generation are 0. */
struct esi_chan *esi_chan_take_free(void);

/* As es_chan_new(), for values of which `capacity` may wait; no process has an end yet. NULL: no memory.
 * The calling process is charged for the channel until its receiving end is closed. */
struct esi_chan *esi_chan_make(size_t size, size_t capacity);

/* Calls `visit` with the lock of each channel that is in use. */
void esi_chan_each(void (*visit)(struct esi_chan *chan, void *context), void *context);

/* Unlocks `chan`, whose receiving end is closed, and frees its values, and the channel, if both ends are
 * closed and no process waits. */
void esi_chan_unlock_and_free(struct esi_chan *chan);

/* Unlocks `chan`, and frees what no process can use any more. */
static inline void esi_chan_unlock_or_free(struct esi_chan *chan)
{
    if (__builtin_expect(!chan->is_closed[ESI_CHAN_IN], 1))
        esi_spin_unlock(&chan->lock);
    else
        esi_chan_unlock_and_free(chan);
}

#endif
