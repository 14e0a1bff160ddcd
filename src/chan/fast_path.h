/* chan/fast_path.h - the most frequent exchange, inline: the process has the end already, and waits without a
 * deadline.
 *
 * send_recv.c and exchange.c handle every case, and this file does the same as they do in less time. */
#ifndef CHAN_FAST_PATH_H
#define CHAN_FAST_PATH_H

#include <string.h>
#include "base/assert.h"
#include "chan/waiter.h"
#include "chan/exchange.h"
#include "platform/clock.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wait.h"

#define ESI_FAST_PATH static inline __attribute__((always_inline))

/* Most values are one or two words, for which a call of memcpy() takes longer than the copy. */
ESI_FAST_PATH void esi_fast_path_copy(void *to, const void *from, uint32_t size)
{
    if (__builtin_expect(size == 8, 1)) {
        memcpy(to, from, 8);
    } else if (size - 8 <= 8) {
        memcpy(to, from, 8);
        memcpy((char *)to + size - 8, (const char *)from + size - 8, 8);
    } else if (size == 4) {
        memcpy(to, from, 4);
    } else {
        memcpy(to, from, size);
    }
}

/* As esi_exchange_send() or esi_exchange_recv(), by `end`. A clause is in the list only while both ends are
 * open. The process of a fast-path clause needs no claim: each thread that can end its wait holds this
 * channel's lock. */
ESI_FAST_PATH es_err esi_fast_path_exchange(struct esi_chan *chan, int end, void *value,
                                            struct esi_process **woken)
{
    struct esi_list *first = esi_list_first(&chan->waiting[!end]);
    struct esi_clause *clause = first ? ESI_CONTAINER_OF(first, struct esi_clause, in_waiting) : NULL;
    if (clause && clause->is_fast_path && chan->count == 0) {
        if (end == ESI_CHAN_OUT)
            esi_fast_path_copy(clause->value, value, chan->size);
        else
            esi_fast_path_copy(value, clause->value, chan->size);
        *woken = esi_clause_finish(clause, ES_OK);
        return ES_OK;
    }
    bool must_wait = chan->count == (end == ESI_CHAN_OUT ? chan->capacity : 0);
    if (!clause && must_wait && !(chan->is_closed[ESI_CHAN_IN] | chan->is_closed[ESI_CHAN_OUT]))
        return ES_EBUSY;
    return end == ESI_CHAN_OUT ? esi_exchange_send(chan, value, woken)
                               : esi_exchange_recv(chan, value, woken);
}

/* As esi_chan_waiter_add(), for the only clause of a wait. With the lock of the channel. */
ESI_FAST_PATH void esi_fast_path_enter(struct esi_chan_waiter *waiter, struct esi_chan *chan, int end,
                                       const void *value)
{
    struct esi_clause *clause = waiter->clauses;
    esi_check(waiter->count == 0);
    esi_chan_waiter_set_state(waiter, ESI_CHOICE_OPEN);
    waiter->is_patient = true;
    waiter->count = 1;
    waiter->payload.kind = NULL;
    clause->waiter = waiter;
    clause->chan = chan;
    clause->value = waiter->values;
    clause->size = chan->size;
    clause->index = 0;
    clause->end = end;
    clause->is_waiting = clause->is_fast_path = true;
    clause->only_peeks = false;
    esi_list_push_back(&chan->waiting[end], &clause->in_waiting);
    if (end == ESI_CHAN_OUT)
        esi_fast_path_copy(clause->value, value, chan->size);
}

/* As esi_transfer() without a deadline; what is sent has no payload. `*payload`: what the received value
 * owns. ES_EBUSY: the fast path does not apply, and nothing was done. */
ESI_FAST_PATH es_err esi_fast_path_transfer(struct esi_process *self, struct esi_chan *chan,
                                            uint16_t generation, int end, void *value, uintptr_t call_site,
                                            struct esi_payload *payload)
{
    struct esi_chan_waiter *waiter = self->extra ? self->extra->chan_waiter : NULL;
    struct esi_process *woken = NULL;
    esi_spin_lock(&chan->lock);
    /* relaxed: the lock is held. */
    if (__builtin_expect(
            !waiter || atomic_load_explicit(&chan->generation, memory_order_relaxed) != generation ||
                atomic_load_explicit(&chan->owner[end], memory_order_relaxed) != esi_process_pid(self).id ||
                chan->size > waiter->value_capacity || (end == ESI_CHAN_OUT && chan->payload.kind),
            0)) {
        esi_chan_unlock(chan);
        return ES_EBUSY;
    }
    es_err error = esi_fast_path_exchange(chan, end, value, &woken);
    if (error != ES_EBUSY) {
        *payload = chan->payload;
        esi_chan_unlock_or_free(chan);
        if (woken)
            esi_wake_sleeper(woken);
        return error;
    }
    waiter->call_site = call_site;
    esi_fast_path_enter(waiter, chan, end, value);
    esi_chan_unlock(chan);
    const uint64_t since = esi_since_now();
    /* acquire: pairs with the release in esi_chan_waiter_set_state(). */
    while (atomic_load_explicit(&waiter->state, memory_order_acquire) != ESI_CHOICE_DONE)
        esi_wait_here(self, ESI_NO_DEADLINE, since);
    waiter->count = 0;
    if (end == ESI_CHAN_IN && waiter->error == ES_OK) {
        esi_fast_path_copy(value, waiter->values, waiter->clauses->size);
        *payload = waiter->payload;
    }
    return waiter->error;
}

#endif
