/* room.c - es_send_wait(): back-pressure from a receiver to its senders.
 *
 * The sender reserves a place by counting its message, if there is room. Otherwise it asks the receiver, and
 * waits. The receiver keeps an attachment for each sender that asks, in the order of arrival. Each message
 * that leaves the mailbox releases one sender, which then tries again. If a sender that does not wait has
 * taken the place, the released sender asks again. These rules ensure that no sender waits for ever:
 *
 * I1  If there is room when a question arrives, the receiver answers it at once.
 * I2  A sender that was released may not use its turn: its time-out has passed, or it has ended. It then
 *     tells the receiver to forget it, and the receiver releases the next one. A sender that ends does this
 *     by an attachment of its own.
 * I3  When the receiver ends, all senders that ask are told.
 * I4  Before it waits, a sender publishes the receiver's id in waits_for. Then it follows these words from
 *     full mailbox to full mailbox. If they lead back to the sender, this is a deadlock: no process of the
 *     cycle would take a message out. seq_cst: if several senders close a cycle at once, one of them sees it.
 * I5  A process outside the cycle may take the last place of a mailbox in it while all members already wait.
 *     Its message wakes the member that waits there, and that member follows the words again. seq_cst: the
 *     outside process counts its message before it sends it. */
#include "proc/mailbox/room.h"

#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/node/hooks.h"
#include "proc/mailbox/send.h"
#include "proc/process/process.h"

struct waiter_attachment {
    struct esi_attachment attachment; /* held by the receiver; the key is the question's reference */
    struct esi_message *question;     /* not answered yet */
};

/* ---- the receiver ---- */

static inline bool is_below_limit(struct esi_process *p, uint64_t word)
{
    return esi_room_count(word) < (uint32_t)atomic_load_explicit(&p->message_limit, memory_order_relaxed);
}

bool esi_room_has_any(struct esi_process *p)
{
    return is_below_limit(p, atomic_load_explicit(&p->queued, memory_order_seq_cst));
}

static void room_let_go(struct waiter_attachment *waiter, es_atom answer)
{
    esi_answer(waiter->question, es_from_atom(answer));
    esi_attachment_free(waiter, sizeof *waiter);
}

static void room_waiter_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self, (void)reason;
    room_let_go((struct waiter_attachment *)attachment, es_am_noproc);
}

static const struct esi_attachment_kind waiter_kind = {"room_waiter", ESI_ATTACHMENT_ROOM_WAITER,
                                                       room_waiter_ended};

struct esi_attachment *esi_room_first_waiter(struct esi_process *self)
{
    struct esi_map_node *node =
        esi_map_next_after(&self->attachments, (struct esi_key){ESI_ATTACHMENT_ROOM_WAITER, 0});
    return node && node->key.a == ESI_ATTACHMENT_ROOM_WAITER
               ? ESI_CONTAINER_OF(node, struct esi_attachment, node)
               : NULL;
}

void esi_room_made(struct esi_process *self)
{
    if (!esi_room_has_any(self))
        return;
    struct esi_attachment *first = esi_room_first_waiter(self);
    if (!first) {
        self->has_room_waiters = false;
        return;
    }
    esi_attachment_remove(self, first);
    room_let_go((struct waiter_attachment *)first, es_am_ok);
}

/* words: sender, reference (call.h). */
static void ask_arrive(struct esi_process *self, struct esi_message *signal)
{
    bool may_go = esi_room_has_any(self);
    struct waiter_attachment *waiter = may_go ? NULL : esi_attachment_new(sizeof *waiter);
    if (waiter) {
        waiter->question = signal;
        esi_attachment_insert(self, &waiter->attachment, &waiter_kind, signal->words[1]);
        self->has_room_waiters = true;
    } else {
        esi_answer(signal, es_from_atom(may_go ? es_am_ok : es_am_system_limit));
    }
}

static void ask_nobody(struct esi_message *signal)
{
    esi_answer(signal, es_from_atom(es_am_noproc));
}

const struct esi_signal_kind esi_room_ask_kind = {"ask_for_room", ask_arrive, ask_nobody, NULL};

/* words: reference. */
static void room_forget_arrive(struct esi_process *self, struct esi_message *signal)
{
    struct esi_attachment *attachment =
        esi_attachment_find(self, ESI_ATTACHMENT_ROOM_WAITER, signal->words[0]);
    if (attachment) {
        esi_attachment_remove(self, attachment);
        esi_message_free(((struct waiter_attachment *)attachment)->question);
        esi_attachment_free(attachment, sizeof(struct waiter_attachment));
    } else if (self->has_room_waiters) {
        esi_room_made(self); /* it was released already: the next sender gets its turn */
    }
    esi_message_free(signal);
}

const struct esi_signal_kind esi_room_forget_kind = {"forget_room", room_forget_arrive, NULL, NULL};

/* ---- the sender ---- */

static inline bool is_of(uint64_t word, uint64_t id)
{
    return word - esi_room_count(word) == esi_room_empty(id);
}

/* Never counts a message before it has a place: a waiting sender that saw such a count would not be told when
 * it is taken back. */
static enum esi_room room_take(struct esi_process *p, uint64_t to, bool may_overdraw)
{
    /* acquire: pairs with process/limits.c, which stores a new limit before the flag that the caller has seen. */
    (void)atomic_load_explicit(&p->flags, memory_order_acquire);
    uint64_t word = atomic_load_explicit(&p->queued, memory_order_relaxed);
    do {
        if (!is_of(word, to))
            return ESI_ROOM_GONE;
        if (!may_overdraw && !is_below_limit(p, word))
            return ESI_ROOM_NONE;
    } while (!atomic_compare_exchange_weak_explicit(&p->queued, &word, word + 1, memory_order_seq_cst,
                                                    memory_order_relaxed));
    return ESI_ROOM_TAKEN;
}

enum esi_room esi_room_take(struct esi_process *p, uint64_t to)
{
    return room_take(p, to, false);
}

enum esi_room esi_room_overdraw(struct esi_process *p, uint64_t to)
{
    return room_take(p, to, true);
}

bool esi_room_give_back(struct esi_process *p, uint64_t to)
{
    uint64_t word = atomic_load_explicit(&p->queued, memory_order_relaxed);
    do {
        if (!is_of(word, to))
            return false;
    } while (!atomic_compare_exchange_weak_explicit(&p->queued, &word, word - 1, memory_order_seq_cst,
                                                    memory_order_relaxed));
    return true;
}
