/* process_exit.c - what a process has that uses channels, and what becomes of it when the process ends. */
#include "base/alloc.h"
#include "base/assert.h"
#include "chan/waiter.h"
#include "chan/exchange.h"
#include "chan/barrier_members.h"
#include "chan/alt_fd.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/process/process.h"

/* ---- the end of the process ---- */

/* The process ended while it waited. Frees what belongs to nobody now: the value that it did not send, or
 * that it did not take any more. */
static void free_value(struct esi_chooser *chooser, bool has_no_partner)
{
    const struct esi_clause *clause = chooser->clauses;
    if (!chooser->cargo.kind)
        return;
    while (!has_no_partner && clause->index != chooser->chosen)
        clause++;
    bool was_exchanged = !has_no_partner && chooser->error == ES_OK && !clause->only_looks;
    if (was_exchanged == (clause->end == ESI_CHAN_IN))
        esi_cargo_free(chooser->cargo, clause->value);
}

/* The process ends, perhaps while it waits. */
static void stop_waiting(struct esi_chooser *chooser)
{
    bool was_waiting = chooser->count > 0;
    esi_ready_end(chooser);
    bool has_no_partner = esi_chooser_abandon(chooser);
    if (was_waiting)
        free_value(chooser, has_no_partner);
    if (was_waiting && !has_no_partner && chooser->boxed)
        chooser->boxed[chooser->chosen].box = NULL; /* it is sent, or freed above */
    esi_chooser_free_boxed(chooser);
}

static void wait_left(struct esi_process *self)
{
    stop_waiting(self->extra->chooser);
}

static es_term keep_why(es_term reason)
{
    es_term kept;
    return esi_keep_outside(reason, &kept) == ES_OK ? kept : es_from_atom(es_am_system_limit);
}

static bool end_loses_last_owner(const struct esi_chooser *chooser, struct esi_chan *chan, const void *handle)
{
    if (esi_handle_kind(handle) != ESI_HANDLE_WHOLE)
        return esi_chan_owner(chan, esi_end_of(handle)) == chooser->process->id;
    esi_assert(chan->senders > 0);
    return --chan->senders == 0 && chan->owner[ESI_CHAN_OUT] == ESI_OWNED_BY_SENDERS;
}

static void leave_end(struct esi_chooser *chooser, const void *handle, es_term reason)
{
    struct esi_chan *chan = esi_chan_of(handle);
    if (!chan)
        return;
    es_term why = keep_why(reason); /* without the lock, as it may be long */
    if (!esi_chan_lock(chan, handle)) {
        esi_drop_outside(why);
        return;
    }
    if (esi_handle_kind(handle) == ESI_HANDLE_OTHER) {
        esi_members_leave(chan);
    } else if (end_loses_last_owner(chooser, chan, handle)) {
        if (es_is_none(chan->reason)) {
            chan->reason = why;
            why = es_none();
        }
        esi_exchange_abandon(chan, esi_end_of(handle));
    }
    esi_chan_unlock_or_free(chan);
    esi_drop_outside(why);
}

static void chooser_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    struct esi_chooser *chooser = (struct esi_chooser *)(void *)attachment;
    (void)self;
    stop_waiting(chooser); /* one that ends without a stack did not do so before */
    for (uint32_t i = 0; i < chooser->end_room; i++)
        leave_end(chooser, (const void *)(uintptr_t)chooser->ends[i], reason);
    esi_drop_outside(chooser->gone);
    esi_free(chooser->ends);
    if (chooser->clauses != &chooser->one)
        esi_free(chooser->clauses);
    if (chooser->values != (uint8_t *)chooser->small)
        esi_free(chooser->values);
    esi_attachment_free(chooser, sizeof *chooser);
}

static const struct esi_attachment_kind chooser_kind = {
    .name = "chooser", .order = ESI_ATTACHMENT_CHOOSER, .ended = chooser_ended};

struct esi_chooser *esi_chooser_make(struct esi_process *self)
{
    struct esi_process_extra *extra = esi_process_extra(self);
    if (!extra || extra->chooser)
        return extra ? extra->chooser : NULL;
    struct esi_chooser *chooser = esi_attachment_new(sizeof *chooser);
    if (!chooser)
        return NULL;
    chooser->process = self;
    chooser->clauses = &chooser->one;
    chooser->room = 1;
    chooser->values = (uint8_t *)chooser->small;
    chooser->value_room = sizeof chooser->small;
    atomic_init(&chooser->state, ESI_CHOICE_OVER);
    esi_attachment_insert(self, &chooser->attachment, &chooser_kind, 0);
    return extra->chooser = chooser;
}

__attribute__((constructor(150))) static void leave_register(void)
{
    esi_wait_left_hook = wait_left;
}
