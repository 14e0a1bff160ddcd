/* proc/mailbox/deliver.h - a message reaches a mailbox, or leaves it, and is counted. */
#ifndef PROC_MAILBOX_DELIVER_H
#define PROC_MAILBOX_DELIVER_H

#include "base/assert.h"
#include "proc/mailbox/room.h"
#include "proc/process/process.h"

/* Delivers a message to `self`'s own mailbox. On behalf of `self`. */
void esi_deliver(struct esi_process *self, struct esi_message *message);

/* As esi_deliver(), for a message with priority: it stands before those without. */
void esi_deliver_first(struct esi_process *self, struct esi_message *message);

/* Counts a dropped message for `p`. Any thread. relaxed: a figure to be shown. */
static inline void esi_count_dropped(struct esi_process *p)
{
    uint32_t count = atomic_load_explicit(&p->dropped, memory_order_relaxed);
    while (count != UINT32_MAX)
        if (atomic_compare_exchange_weak_explicit(&p->dropped, &count, count + 1, memory_order_relaxed,
                                                  memory_order_relaxed))
            return;
}

/* A received message no longer counts against the mailbox's limit. */
static inline void esi_message_uncount(struct esi_process *self, struct esi_message *message)
{
    if (message->is_counted) {
        message->is_counted = 0;
        /* The message was counted here, and for this process: the count is not 0, so the subtraction does
         * not borrow from the bits above it. */
        uint64_t before = atomic_fetch_sub_explicit(&self->queued, 1, memory_order_seq_cst);
        esi_check(esi_room_count(before) > 0);
        (void)before;
        if (self->has_room_waiters)
            esi_room_made(self);
        else
            esi_check(!esi_room_first_waiter(self));
    }
}

/* Do senders wait for free space in the mailbox of `p`? A hint, for any thread. */
__attribute__((no_sanitize("thread"))) static inline bool
esi_mailbox_has_waiting_senders(const volatile struct esi_process *p)
{
    return p->has_room_waiters;
}

#endif
