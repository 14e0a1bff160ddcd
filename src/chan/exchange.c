/* exchange.c - moves a value from a sender to a receiver, directly or through the buffer, and closes ends. */
#include "chan/exchange.h"

#include <string.h>
#include "base/assert.h"
#include "chan/waiter.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

/* Returns the first clause of `end` whose process still waits, and claims that process: no other partner gets
 * it. The others in the list have a partner at another channel, and will remove their clauses. */
static struct esi_clause *claim_first(struct esi_chan *chan, int end)
{
    ESI_LIST_EACH(it, &chan->waiting[end])
    {
        struct esi_clause *clause = ESI_CONTAINER_OF(it, struct esi_clause, in_waiting);
        if (esi_chan_waiter_claim(clause->waiter))
            return clause;
    }
    return NULL;
}

static uint8_t *buffer_slot(const struct esi_chan *chan, uint32_t number)
{
    esi_check(chan->first < chan->capacity);
    esi_check(number < chan->capacity);
    uint64_t at = (uint64_t)chan->first + number;
    return chan->values + (at < chan->capacity ? at : at - chan->capacity) * chan->size;
}

es_err esi_exchange_send(struct esi_chan *chan, const void *value, struct esi_process **woken)
{
    if (chan->is_closed[ESI_CHAN_IN] || chan->is_closed[ESI_CHAN_OUT])
        return ES_ECLOSED;
    struct esi_clause *receiver = claim_first(chan, ESI_CHAN_IN);
    if (receiver && receiver->only_peeks) {
        /* The value goes to the buffer, which a conversation always has. */
        *woken = esi_clause_finish(receiver, ES_OK);
    } else if (receiver) {
        memcpy(receiver->value, value, chan->size);
        *woken = esi_clause_finish(receiver, ES_OK);
        return ES_OK;
    }
    if (chan->count == chan->capacity)
        return ES_EBUSY;
    memcpy(buffer_slot(chan, chan->count), value, chan->size);
    chan->count++;
    return ES_OK;
}

es_err esi_exchange_recv(struct esi_chan *chan, void *value, struct esi_process **woken)
{
    struct esi_clause *sender;
    if (chan->is_closed[ESI_CHAN_IN])
        return ES_ECLOSED;
    if (chan->count > 0) {
        memcpy(value, buffer_slot(chan, 0), chan->size);
        chan->first = chan->first + 1 < chan->capacity ? chan->first + 1 : 0;
        chan->count--;
        sender = claim_first(chan, ESI_CHAN_OUT);
        if (sender) { /* the first sender gets the free slot */
            memcpy(buffer_slot(chan, chan->count), sender->value, chan->size);
            chan->count++;
            *woken = esi_clause_finish(sender, ES_OK);
        }
        return ES_OK;
    }
    sender = claim_first(chan, ESI_CHAN_OUT);
    if (sender) {
        memcpy(value, sender->value, chan->size);
        *woken = esi_clause_finish(sender, ES_OK);
        return ES_OK;
    }
    return chan->is_closed[ESI_CHAN_OUT] ? ES_ECLOSED : ES_EBUSY;
}

void esi_exchange_release(struct esi_chan *chan, int end, es_err error)
{
    for (struct esi_clause *clause; (clause = claim_first(chan, end));) {
        /* A run queue's lock may be taken under that of a channel. */
        esi_wake_sleeper(esi_clause_finish(clause, error));
    }
}

void esi_exchange_close(struct esi_chan *chan, int end)
{
    chan->is_closed[end] = true;
    esi_exchange_release(chan, end, ES_ECLOSED);
    if (end == ESI_CHAN_IN || chan->count == 0)
        esi_exchange_release(chan, !end, ES_ECLOSED);
}

/* May values be lost because `end` closes with its owner? */
static bool end_is_still_needed(const struct esi_chan *chan, int end)
{
    if (chan->is_closed[ESI_CHAN_IN])
        return false;
    if (end == ESI_CHAN_OUT)
        return !chan->is_closed[end] && (!chan->is_shared[end] || chan->owner[end] == ESI_OWNED_BY_SENDERS);
    const bool has_sender =
        !chan->is_closed[ESI_CHAN_OUT] && esi_chan_owner(chan, ESI_CHAN_OUT) != esi_chan_owner(chan, end);
    return chan->is_shared[end] && (chan->count > 0 || has_sender);
}

/* Does the sending end close with a sender, and not with the channel's user? A client creates a channel for a reply,
 * passes the sending end in its request, and may exit before the reply. That must not terminate the server. */
static bool end_closes_with_sender(const struct esi_chan *chan)
{
    const uint64_t owner = atomic_load_explicit(&chan->owner[ESI_CHAN_OUT], memory_order_relaxed);
    if (owner == ESI_OWNED_BY_SENDERS)
        return true;
    if (chan->back || (owner & ESI_END_UNUSED)) /* a conversation checks its endpoints itself */
        return false;
    return owner != esi_chan_owner(chan, ESI_CHAN_IN);
}

void esi_exchange_abandon(struct esi_chan *chan, int end)
{
    if (end_is_still_needed(chan, end)) {
        if (end == ESI_CHAN_OUT && end_closes_with_sender(chan))
            chan->has_lost_sender = true;
        else
            chan->abandoned |= (uint8_t)(1 << end);
    }
    esi_exchange_close(chan, end);
}
