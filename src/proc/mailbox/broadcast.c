/* broadcast.c - prepares a message once, and sends it to many local processes in short steps. */
#include "proc/mailbox/broadcast.h"

#include <engset/memory.h>
#include <engset/send.h>
#include "base/probe.h"
#include "base/shadow.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/send.h"
#include "proc/process/exited.h"
#include "proc/process/memory.h"
#include "proc/process/own.h"
#include "proc/process/signalled.h"
#include "proc/schedule/schedule.h"

/* No kill interrupts a step, so it ends when it has copied this much. */
enum { STEP_BYTES = 64 << 10 };

/* ---- the prepared message ---- */

static void prepared_free(void *prepared)
{
    esi_enter();
    esi_message_free(prepared);
    esi_leave();
}

static void broadcast_prepare(struct esi_broadcast *b, struct esi_process *self)
{
    struct esi_message *copy = NULL;
    if (esi_message_copy(b->message, &copy) != ES_OK)
        return;
    if (esi_own(self, copy, prepared_free) != ES_OK) {
        esi_message_free(copy);
        return;
    }
    const size_t word_count = (esi_message_block_bytes(copy) - sizeof *copy) / sizeof *copy->words;
    b->block = (struct esi_term_block){copy->term, copy->words, word_count, copy->offheap};
    b->prepared = copy;
}

static bool message_is_flat(es_term message)
{
    return esi_term_is_word(message) || esi_term_flat_words(message);
}

void esi_broadcast_init(struct esi_broadcast *b, es_term message, bool is_for_many)
{
    *b = (struct esi_broadcast){.message = message, .kept = es_none()};
    if (!is_for_many || esi_term_is_word(message))
        return;
    /* A flat term is copied as fast as it is cloned, but in a guarded build each copy searches for its call site. */
    if (!esi_shadow_is_on() && esi_term_flat_words(message))
        return;
    struct esi_process *self = esi_enter();
    if (self) {
        broadcast_prepare(b, self);
        esi_leave();
    } else if (esi_keep_try(message, &b->kept) == ES_OK) {
        b->message = b->kept;
    }
}

void esi_broadcast_fini(struct esi_broadcast *b)
{
    es_drop(b->kept);
    if (!b->prepared)
        return;
    esi_disown(esi_enter(), b->prepared, prepared_free);
    esi_message_free(b->prepared);
    esi_leave();
}

/* Makes the block for one receiver. A clone uses up one of the references that the step has added. */
static es_err broadcast_copy(const struct esi_broadcast *b, struct esi_message **out)
{
    if (!b->prepared)
        return esi_message_copy_here(b->message, out);
    const size_t bytes = b->block.word_count * sizeof(uint64_t);
    struct esi_message *clone =
        esi_shadow_is_on() ? esi_message_new_like(b->prepared, bytes) : esi_message_new_here(bytes);
    if (!clone)
        return ES_ENOMEM;
    clone->term = esi_term_clone(&b->block, clone->words, &clone->offheap);
    clone->tag = b->prepared->tag;
    clone->has_binaries = b->prepared->has_binaries;
    clone->size_bytes = b->prepared->size_bytes;
    *out = clone;
    return ES_OK;
}

/* ---- sending ---- */

/* The control blocks of a large group have left the cache. One after the other, their misses would take longer
 * than all else. Inline, since gcc removes the call of a function that only prefetches. */
ESI_INLINE void receivers_prefetch(const uint64_t *ids, const uint64_t *end)
{
    for (; ids < end; ids++) {
        const struct esi_process *p = esi_process_slot(*ids);
        if (!p)
            continue;
        esi_process_prefetch(p);
        __builtin_prefetch(&p->origin); /* for esi_process_has_exited() */
    }
}

/* As esi_send_block(), but a receiver that sleeps also gets the block through its inbox. A direct delivery would
 * fetch its mailbox and its stack, which leave the cache again before it runs. relaxed: as in that function. */
static void receiver_push(struct esi_process *self, uint64_t to, struct esi_message *block)
{
    struct esi_process *p = esi_process_slot(to);
    if (atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAGS_HEEDED_BY_SENDERS) {
        esi_send_block(self, to, block);
        return;
    }
    esi_probe(SEND, self->id, to, (uintptr_t)block);
    block->to = to;
    const enum esi_push pushed = esi_inbox_push(&p->inbox, block);
    if (pushed == ESI_PUSH_WAKE)
        esi_make_runnable(p, true);
    else if (pushed == ESI_PUSH_CLOSED)
        esi_message_free(block);
}

/* Sends from `*next` on, and advances it. It stops at the end of the caller's turn, as a series of es_send() would. */
static es_err receivers_serve(struct esi_broadcast *b, struct esi_process *self, const uint64_t **next,
                              const uint64_t *end)
{
    size_t bytes = 0;
    do {
        const uint64_t to = *(*next)++;
        if (esi_process_has_exited(to))
            continue;
        struct esi_message *block;
        const es_err error = broadcast_copy(b, &block);
        if (error != ES_OK)
            return error;
        bytes += b->prepared ? b->block.word_count * sizeof *block->words : block->size_bytes;
        receiver_push(self, to, block);
        self->budget -= ESI_REDUCTIONS_A_SEND;
        b->count++;
    } while (*next < end && self->budget > 0 && bytes < STEP_BYTES);
    return ES_OK;
}

/* Receivers on other cores write the reference counts of the binaries, so a step adds all its references first. */
static es_err broadcast_step(struct esi_broadcast *b, struct esi_process *self, const uint64_t **next,
                             const uint64_t *end)
{
    const int64_t count_before = b->count, count_max = end - *next;
    /* The copy of any other message ends the caller if it finds a term that was freed since the last step. */
    const bool may_gather = b->prepared || message_is_flat(b->message);
    esi_offheap_add_references(b->block.chain, count_max);
    if (may_gather)
        esi_woken_gather();
    const es_err error = receivers_serve(b, self, next, end);
    if (may_gather)
        esi_woken_queue();
    const int64_t sent = b->count - count_before;
    esi_offheap_add_references(b->block.chain, sent - count_max);
    if (sent > 0)
        esi_note_signal(self);
    return error == ES_OK ? ES_OK : esi_fail(self, error, "send: %s", es_strerror(error));
}

static es_err broadcast_from_outside(struct esi_broadcast *b, const uint64_t *ids, const uint64_t *end)
{
    for (; ids < end; ids++) {
        if (esi_process_has_exited(*ids))
            continue;
        const es_err error = esi_send_pid((es_pid){.id = *ids}, b->message);
        if (error != ES_OK)
            return error;
        b->count++;
    }
    return ES_OK;
}

es_err esi_broadcast_send(struct esi_broadcast *b, const uint64_t *ids, int count)
{
    const uint64_t *end = ids + count;
    es_err error = ES_OK;
    receivers_prefetch(ids, end);
    while (ids < end && error == ES_OK) {
        struct esi_process *self = esi_enter();
        if (!self)
            return broadcast_from_outside(b, ids, end);
        error = broadcast_step(b, self, &ids, end);
        esi_charge(self, 0); /* yields if the step has used up the turn */
        esi_leave();
    }
    return error;
}
