/* proc/mailbox/stream.h - the fast paths of a stream: many small messages in a row, which get no answer.
 *
 * Such a message costs no switch, so its time is that of a chain of loads and stores. These functions therefore call
 * nothing, get the worker as an argument, and load before they store.
 *
 * No other thread can take the process in a scheduler's private next slot. So a sender there holds it, as one that
 * wakes it does (arrive_at_sleeper() in signal.c), and appends to its mailbox without an atomic exchange. Model:
 * models/direct.pml. */
#ifndef PROC_MAILBOX_STREAM_H
#define PROC_MAILBOX_STREAM_H

#include "base/probe.h"
#include "proc/mailbox/block.h"

/* A sender gives way to the next slot after a batch, which then is still in the first cache. Beyond ESI_HELD_MAX
 * messages take the inbox, where ESI_FLAG_BEHIND counts them. */
enum { ESI_STREAM_BATCH = 128, ESI_HELD_MAX = 2048 };

/* In place of ESI_REDUCTIONS_A_SEND. The receiver saves a reduction too, so it still keeps up. */
enum { ESI_REDUCTIONS_AN_APPEND = 2 };

/* As esi_enter_here(). NULL: the caller must call that function instead. */
static inline __attribute__((always_inline)) struct esi_process *esi_stream_enter(struct esi_worker *w)
{
    struct esi_process *self = w ? atomic_load_explicit(&w->current, memory_order_relaxed) : NULL;
    if (__builtin_expect(!self, 0))
        return NULL;
    atomic_store_explicit(&w->in_runtime, 1, memory_order_relaxed);
    esi_asymmetric_light();
    if (__builtin_expect(atomic_load_explicit(&w->lost, memory_order_acquire) != ESI_LOST_NOT, 0))
        return NULL;
    return self;
}

/* As esi_leave_here(), if the process has not waited since. */
static inline __attribute__((always_inline)) void esi_stream_leave(struct esi_worker *w)
{
    atomic_store_explicit(&w->in_runtime, 0, memory_order_release);
}

/* Appends a plain message to the mailbox of `p`, which is in the caller's next slot. False: it must take the inbox,
 * since earlier blocks are on their way, or its arrival needs more. The caller has seen that there is no tap.
 * relaxed: a push that happened before this send is seen, and any other may be overtaken. */
static inline __attribute__((always_inline)) bool esi_stream_append(struct esi_process *p,
                                                                    struct esi_message *message)
{
    esi_check(!message->kind);
    esi_check(!message->is_counted);
    if (atomic_load_explicit(&p->inbox, memory_order_relaxed) != ESI_INBOX_EMPTY || p->taken || p->turning)
        return false;
    const int64_t count = p->mailbox.count;
    if (count >= ESI_HELD_MAX || p->mailbox.index || (p->extra && p->extra->memory_limit_bytes))
        return false;
    struct esi_list *last = p->mailbox.messages.prev;
    p->memory_bytes += (int64_t)message->size_bytes;
    p->mailbox.count = count + 1;
    message->in_list.next = &p->mailbox.messages;
    message->in_list.prev = last;
    p->mailbox.messages.prev = &message->in_list;
    last->next = &message->in_list;
    return true;
}

/* Is it enough to unlink the first message of the mailbox, and to count that? */
static inline bool esi_stream_only_unlinks(const struct esi_process *self, const struct esi_message *first)
{
    return !self->mailbox.index && first != self->mailbox.marker_message && !first->is_counted &&
           !first->has_priority;
}

/* Frees the spent message of `self`, and holds `message`, the first of its mailbox, in its place. False: nothing has
 * changed, since the spent one needs more than that. */
static inline __attribute__((always_inline)) bool
esi_stream_advance(struct esi_process *self, struct esi_pool_cache *cache, struct esi_message *message)
{
    struct esi_message *spent = self->spent;
    if (!spent || self->memory.next != &spent->in_list || spent->has_binaries)
        return false;
    const size_t size = spent->size_bytes;
    esi_check(size <= ESI_POOL_LARGEST);
    struct esi_pool_bin *bin = &cache->bins[esi_pool_class(size)];
    const uint32_t hot_count = bin->hot_count;
    if (hot_count >= bin->hot_limit)
        return false;
    struct esi_pool_block *hot = bin->hot;
    struct esi_list *second = message->in_list.next, *owned = spent->in_list.next;

    self->spent = NULL;
    self->memory_bytes -= (int64_t)size;
    self->mailbox.count--;
    self->mailbox.messages.next = second;
    second->prev = &self->mailbox.messages;

    esi_block_become(message, ESI_BLOCK_HELD);
    message->in_list.next = owned;
    message->in_list.prev = &self->memory;
    self->memory.next = &message->in_list;
    owned->prev = &message->in_list;

    esi_block_become(spent, ESI_BLOCK_FREED);
    ((struct esi_pool_block *)(void *)spent)->next = hot;
    bin->hot = (struct esi_pool_block *)(void *)spent;
    bin->hot_count = hot_count + 1;
    return true;
}

#endif
