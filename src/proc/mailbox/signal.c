/* signal.c - pushes blocks into inboxes, and handles the blocks that a process takes from its inbox. */
#include "proc/mailbox/signal.h"

#include <limits.h>
#include "base/probe.h"
#include "proc/call/call.h"
#include "proc/mailbox/deliver.h"
#include "proc/process/memory.h"
#include "proc/process/process.h"
#include "proc/schedule/placement.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

static inline __attribute__((always_inline)) void signal_arrive(struct esi_process *self,
                                                                struct esi_message *block);

/* Delivers directly to a receiver that sleeps. Its inbox is empty, and all earlier blocks are in its mailbox.
 * The thread that wakes it holds it until it runs, and does what the receiver would do first. So the block
 * does not pass through the inbox. */
static inline bool arrive_at_sleeper(struct esi_process *p, struct esi_message *block)
{
    if (!esi_inbox_is_waiting(&p->inbox) || !esi_inbox_wake(&p->inbox))
        return false;
    esi_process_prefetch_stack(p);
    signal_arrive(p, block);
    esi_make_runnable(p, true);
    return true;
}

/* Out of line, as the next function: a push to a receiver that is awake then saves no registers. */
static __attribute__((noinline)) bool push_has_woken(struct esi_process *p)
{
    esi_make_runnable(p, true);
    return true;
}

static inline bool push_to_inbox(struct esi_process *p, struct esi_message *block)
{
    switch (esi_inbox_push(&p->inbox, block)) {
    case ESI_PUSH_CLOSED:
        return false;
    case ESI_PUSH_WAKE:
        return push_has_woken(p);
    default:
        esi_placement_note_receiver(p);
        return true;
    }
}

static __attribute__((noinline)) bool push_to_sleeper(struct esi_process *p, struct esi_message *block)
{
    return arrive_at_sleeper(p, block) || push_to_inbox(p, block);
}

bool esi_signal_push_at(struct esi_process *p, uint64_t to, struct esi_message *block)
{
    /* The id is a hint that keeps most blocks for an ended process out of the inbox of the next one; `to` in
     * the block decides. */
    if (!p || !esi_process_is(p, to))
        return false;
    block->to = to;
    return esi_inbox_is_waiting(&p->inbox) ? push_to_sleeper(p, block) : push_to_inbox(p, block);
}

bool esi_signal_push(uint64_t to, struct esi_message *block)
{
    return esi_signal_push_at(esi_process_slot(to), to, block);
}

/* Pushes a signal and then sets the flag. In between, the process may have handled the signal and ended, and
 * another process may be in the slot. A flag that is set without need makes that process check its inbox once
 * more. */
static bool push_signal(struct esi_process *p, uint64_t to, struct esi_message *signal)
{
    const struct esi_signal_kind *kind = signal->kind;
    signal->to = to;
    enum esi_push pushed = ESI_PUSH_CLOSED;
    if (p && esi_process_is(p, to))
        pushed = esi_inbox_push(&p->inbox, signal);
    if (pushed == ESI_PUSH_CLOSED) {
        esi_signal_answer_for_nobody(signal);
        return false;
    }
    uint32_t flags = ESI_FLAG_SIGNALS | (kind->must_end ? ESI_FLAG_EXIT_SENT : 0);
    /* seq_cst: follows the push in the single order of all seq_cst operations. Pairs with the parking thread,
     * which parks and then reads the flags, and with esi_signals_take(), which clears them and then reads the
     * inbox. */
    atomic_fetch_or_explicit(&p->flags, flags, memory_order_seq_cst);
    if (pushed == ESI_PUSH_WAKE)
        esi_make_runnable(p, true);
    return true;
}

/* seq_cst, here and below: as in push_signal(). */
void esi_exit_signal_note(struct esi_process *p)
{
    atomic_fetch_or_explicit(&p->flags, ESI_FLAG_EXIT_SENT, memory_order_seq_cst);
}

void esi_exit_signal_forget(struct esi_process *p)
{
    atomic_fetch_and_explicit(&p->flags, ~(uint32_t)ESI_FLAG_EXIT_SENT, memory_order_seq_cst);
}

bool esi_signal_send(uint64_t to, struct esi_message *signal)
{
    return push_signal(esi_process_slot(to), to, signal);
}

bool esi_signal_send_direct(uint64_t to, struct esi_message *signal)
{
    struct esi_process *p = esi_process_slot(to);
    signal->to = to;
    if (p && esi_process_is(p, to) && arrive_at_sleeper(p, signal))
        return true;
    return push_signal(p, to, signal);
}

void esi_signal_answer_for_nobody(struct esi_message *block)
{
    if (block->kind && block->kind->nobody)
        block->kind->nobody(block);
    else
        esi_message_free(block);
}

/* Reverses the chain that was taken, at most `steps` blocks. Returns the steps left. */
static int turn(struct esi_process *self, int steps)
{
    while (self->turning && steps > 0) {
        struct esi_message *block = self->turning;
        self->turning = block->next;
        block->next = self->taken;
        self->taken = block;
        steps--;
    }
    return steps;
}

/* Takes all blocks from the inbox and appends them to those taken before. */
static void take_behind(struct esi_process *self)
{
    turn(self, INT_MAX);
    struct esi_message *before = self->taken, **end = &before;
    self->taken = NULL;
    self->turning = esi_inbox_take(&self->inbox);
    turn(self, INT_MAX);
    while (*end)
        end = &(*end)->next;
    *end = self->taken;
    self->taken = before;
}

void esi_signals_set_aside(struct esi_process *self)
{
    /* seq_cst: comes before the read of the inbox, as in esi_signals_take(). */
    atomic_fetch_and_explicit(&self->flags, ~(uint32_t)ESI_FLAG_SIGNALS, memory_order_seq_cst);
    struct esi_message *newest = esi_inbox_take(&self->inbox), **end = &newest;
    while (*end)
        end = &(*end)->next;
    *end = self->taken;
    self->taken = newest;
}

void esi_signals_gather(struct esi_process *self)
{
    take_behind(self);
}

bool esi_signals_must_end(struct esi_process *self)
{
    take_behind(self);
    for (struct esi_message *block = self->taken; block; block = block->next)
        if (block->kind && block->kind->must_end && block->to == self->id &&
            block->kind->must_end(self, block))
            return true;
    return false;
}

static inline void signal_deliver(struct esi_process *self, struct esi_message *message, bool has_priority,
                                  bool was_signal)
{
    esi_check(!message->kind);
    esi_check(message->to == self->id);
    esi_check(message->state == ESI_BLOCK_SENT);
    esi_probe(DELIVER, self->id, was_signal, (uintptr_t)message);
    self->memory_bytes += (int64_t)message->size_bytes;
    if (has_priority)
        esi_mailbox_add_priority(&self->mailbox, message);
    else
        esi_mailbox_append(&self->mailbox, message);
    if (__builtin_expect(self->extra && self->extra->memory_limit_bytes, 0))
        esi_memory_check(self);
}

void esi_deliver(struct esi_process *self, struct esi_message *message)
{
    signal_deliver(self, message, false, true);
}

void esi_deliver_first(struct esi_process *self, struct esi_message *message)
{
    signal_deliver(self, message, true, true);
}

/* Returns the oldest message that counts against the limit; NULL: there is none. Never dropped: signals that
 * became messages, messages of the process to itself, and messages that a receive shows to its clauses. */
static struct esi_message *oldest_counted(struct esi_process *self)
{
    ESI_LIST_EACH(it, &self->mailbox.messages)
    {
        struct esi_message *message = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        if (message->is_counted && message->state != ESI_BLOCK_SHOWN)
            return message;
    }
    return NULL;
}

static void signal_drop(struct esi_process *self, struct esi_message *oldest)
{
    esi_mailbox_remove(&self->mailbox, oldest, 0);
    self->mailbox.epoch++;
    esi_message_uncount(self, oldest);
    self->memory_bytes -= (int64_t)oldest->size_bytes;
    esi_message_free(oldest);
    esi_count_dropped(self);
}

/* Out of line, so that other arrivals save fewer registers. */
static __attribute__((noinline)) void signal_drop_over_limit(struct esi_process *self)
{
    /* `queued` also counts messages in the inbox, which are all newer */
    while (esi_room_count(atomic_load_explicit(&self->queued, memory_order_relaxed)) >
           (uint32_t)atomic_load_explicit(&self->message_limit, memory_order_relaxed)) {
        struct esi_message *oldest = oldest_counted(self);
        if (!oldest)
            return;
        signal_drop(self, oldest);
    }
}

/* A message for user code. */
static inline __attribute__((always_inline)) void arrive_message(struct esi_process *self,
                                                                 struct esi_message *message)
{
    signal_deliver(self, message, false, false);
    if (message->is_counted && self->extra && self->extra->limit_policy == ES_LIMIT_DROP_OLDEST)
        signal_drop_over_limit(self);
}

/* Is `block` a message for the user code of the process `id`, outside of a message limit? */
static inline bool signal_is_plain(const struct esi_message *block, uint64_t id)
{
    return !block->kind && block->to == id && !block->is_counted;
}

/* Does a plain message need no more than its place in the mailbox and its count? relaxed: the tap is not
 * called. */
static inline bool signal_only_appends(const struct esi_process *self)
{
    return !atomic_load_explicit(&esi_tap, memory_order_relaxed) && !self->mailbox.index &&
           !(self->extra && self->extra->memory_limit_bytes);
}

static inline __attribute__((always_inline)) void signal_arrive(struct esi_process *self,
                                                                struct esi_message *block)
{
    if (block->to != atomic_load_explicit(&self->id, memory_order_relaxed))
        esi_signal_answer_for_nobody(block); /* sent to an earlier process in this slot */
    else if (block->kind)
        block->kind->arrive(self, block);
    else
        arrive_message(self, block);
}

/* As signal_arrive() for the plain messages at the front of `taken`, at most `limit`. Returns their number.
 * Only if signal_only_appends(). */
static inline int signal_append_plain(struct esi_process *self, int limit)
{
    const uint64_t id = atomic_load_explicit(&self->id, memory_order_relaxed);
    struct esi_list *list = &self->mailbox.messages, *last = list->prev;
    struct esi_message *block = self->taken;
    size_t bytes = 0;
    int count = 0;
    while (block && count < limit && signal_is_plain(block, id)) {
        esi_check(block->state == ESI_BLOCK_SENT);
        last->next = &block->in_list;
        block->in_list.prev = last;
        last = &block->in_list;
        bytes += block->size_bytes;
        count++;
        block = block->next; /* it shares its memory with `last->next`, which is written later */
    }
    self->taken = block;
    last->next = list;
    list->prev = last;
    self->mailbox.count += count;
    self->memory_bytes += (int64_t)bytes;
    return count;
}

/* Reverses the plain messages at the front of `turning`, at most `limit`, and returns their number. They get both
 * their links on the way. So if they are all that was taken, they join the mailbox without a second pass, and
 * `turning` and `taken` are NULL. Only if signal_only_appends(). */
static inline int signal_turn_plain(struct esi_process *self, int limit)
{
    const uint64_t id = atomic_load_explicit(&self->id, memory_order_relaxed);
    struct esi_message *const newest = self->turning, *block = newest, *newer = NULL;
    size_t bytes = 0;
    int count = 0;
    while (block && count < limit && signal_is_plain(block, id)) {
        esi_check(block->state == ESI_BLOCK_SENT);
        struct esi_message *older = block->next;
        block->in_list.next = (struct esi_list *)newer; /* the same memory as `next` */
        block->in_list.prev = (struct esi_list *)older;
        bytes += block->size_bytes;
        count++;
        newer = block;
        block = older;
    }
    self->turning = block;
    if (block) {
        self->taken = newer;
        return count;
    }
    struct esi_list *list = &self->mailbox.messages;
    newer->in_list.prev = list->prev;
    list->prev->next = &newer->in_list;
    newest->in_list.next = list;
    list->prev = &newest->in_list;
    self->mailbox.count += count;
    self->memory_bytes += (int64_t)bytes;
    return count;
}
_Static_assert(offsetof(struct esi_message, in_list.next) == 0, "a link is the address of its block");

/* Reversing a block only moves a pointer. Handling a block costs one reduction. */
enum { TURNS_A_REDUCTION = 16 };

/* Some blocks are taken but not handled. The flags stay set for them, so that the process and the watchdog
 * know. A flag that is set without need costs one more check. relaxed: the process itself reads the flags;
 * the watchdog reads them again. */
static bool not_yet_all(struct esi_process *self, uint32_t held)
{
    if (held)
        atomic_fetch_or_explicit(&self->flags, held, memory_order_relaxed);
    return false;
}

/* About as many messages as a process answers in one turn. Where requests come again after each answer, sender and
 * receiver handle equally many in a round, so only the sender's penalty shrinks a longer backlog. */
enum { BEHIND_FROM = 512 };

/* relaxed, here and below: senders use the flag as a hint. The process has caught up when it looks for more
 * messages, or sleeps. */
static void note_behind(struct esi_process *self)
{
    if (!(atomic_load_explicit(&self->flags, memory_order_relaxed) & ESI_FLAG_BEHIND))
        atomic_fetch_or_explicit(&self->flags, ESI_FLAG_BEHIND, memory_order_relaxed);
}

static __attribute__((noinline)) void note_caught_up(struct esi_process *self)
{
    atomic_fetch_and_explicit(&self->flags, ~(uint32_t)ESI_FLAG_BEHIND, memory_order_relaxed);
}

/* ESI_FLAG_UNTOLD, a signal without a block, was in `held`. The process that it tells of sent all its
 * messages before it ended. So this function first checks whether that process has ended, and then takes all
 * blocks. */
static __attribute__((noinline)) bool take_untold(struct esi_process *self, int budget, uint32_t held)
{
    bool is_orphaned = esi_call_is_orphaned(self);
    if (!esi_signals_take(self, budget))
        return not_yet_all(self, held);
    if (is_orphaned)
        esi_call_untold(self);
    return true;
}

enum { FLAGS_OF_SIGNALS = ESI_FLAG_SIGNALS | ESI_FLAG_EXIT_SENT | ESI_FLAG_UNTOLD };

static __attribute__((noinline)) bool signal_take(struct esi_process *self, int budget)
{
    uint32_t held = 0;
    int turned = 0;
    if (!self->taken && !self->turning) {
        if (__builtin_expect(atomic_load_explicit(&self->flags, memory_order_relaxed) & ESI_FLAG_BEHIND, 0))
            note_caught_up(self);
        held = atomic_load_explicit(&self->flags, memory_order_relaxed) & FLAGS_OF_SIGNALS;
        if (held)
            /* seq_cst: comes before the read of the inbox below. A signal pushed after that read sets the
             * flag again. */
            atomic_fetch_and_explicit(&self->flags, ~(held | ESI_FLAG_SIGNALS | ESI_FLAG_EXIT_SENT),
                                      memory_order_seq_cst);
        if (__builtin_expect(held & ESI_FLAG_UNTOLD, 0))
            return take_untold(self, budget, held);
        struct esi_message *newest = esi_inbox_take(&self->inbox);
        if (!newest)
            return true;
        if (!newest->next) { /* the usual case: one block, nothing to reverse */
            self->budget--;
            signal_arrive(self, newest);
            return true;
        }
        self->turning = newest;
        if (signal_only_appends(self))
            turned = signal_turn_plain(self, budget);
        if (!self->turning) {
            if (turned >= BEHIND_FROM)
                note_behind(self);
            self->budget -= turned;
            return true;
        }
    }
    if (self->turning) {
        int allowed = budget * TURNS_A_REDUCTION, steps = turn(self, allowed - turned);
        if (allowed - steps >= BEHIND_FROM)
            note_behind(self);
        if (self->turning) {
            self->budget -= budget;
            return not_yet_all(self, held);
        }
        budget = steps / TURNS_A_REDUCTION + 1;
    }
    while (self->taken && !self->is_doomed && budget > 0) {
        struct esi_message *block = self->taken;
        int count = 1;
        if (signal_is_plain(block, self->id) && signal_only_appends(self)) {
            count = signal_append_plain(self, budget);
        } else {
            self->taken = block->next;
            signal_arrive(self, block);
        }
        budget -= count;
        self->budget -= count;
    }
    return !self->taken || not_yet_all(self, held);
}

/* Often there is nothing to take, and then no register is saved. relaxed: as in signal_take(). */
bool esi_signals_take(struct esi_process *self, int budget)
{
    const uint32_t flags = atomic_load_explicit(&self->flags, memory_order_relaxed);
    if (flags & (FLAGS_OF_SIGNALS | ESI_FLAG_BEHIND) || self->taken || self->turning ||
        esi_inbox_has_any(&self->inbox))
        return signal_take(self, budget);
    return true;
}
