/* endpoint.c - moves the endpoint of a conversation between processes, and closes it. */
#include "contract/runtime/endpoint.h"

#include "base/assert.h"
#include "chan/exchange.h"
#include "proc/process/memory.h"

void esi_endpoint_lock(struct esi_chan *a, struct esi_chan *b)
{
    esi_assert(a != b);
    esi_spin_lock(a < b ? &a->lock : &b->lock);
    esi_spin_lock(a < b ? &b->lock : &a->lock);
}

/* The owner may end at this moment, and the memory of its channels may be reused then. So the process takes
 * both ends, or none. ES_ECLOSED: the endpoint is over. ES_EBUSY: another process waits there. */
es_err esi_endpoint_try(const void *endpoint, struct esi_chan_waiter *waiter)
{
    struct esi_chan *in = esi_chan_of(endpoint);
    esi_spin_lock(&in->lock);
    struct esi_chan *out = esi_endpoint_is_current(in, endpoint) ? in->back : NULL;
    esi_chan_unlock(in);
    if (!out)
        return ES_ECLOSED;
    esi_endpoint_lock(in, out);
    es_err error = ES_ECLOSED;
    if (esi_endpoint_is_current(in, endpoint) && in->back == out && out->back == in &&
        !in->is_closed[ESI_CHAN_IN] && !out->is_closed[ESI_CHAN_OUT])
        error = esi_chan_waiter_take_end(in, ESI_CHAN_IN, waiter);
    if (error == ES_OK)
        error = esi_chan_waiter_take_end(out, ESI_CHAN_OUT, waiter);
    esi_chan_unlock(in);
    esi_chan_unlock(out);
    return error;
}

es_err esi_endpoint_take(const void *endpoint, struct esi_chan_waiter *waiter)
{
    es_err error = esi_endpoint_try(endpoint, waiter);
    return error == ES_ECLOSED ? ES_OK : error;
}

void esi_endpoint_take_over(struct esi_process *self, const void *endpoint)
{
    struct esi_chan_waiter *waiter = esi_chan_waiter_of(self);
    es_err error = waiter ? esi_endpoint_try(endpoint, waiter) : ES_ENOMEM;
    if (error != ES_OK)
        esi_end_with(self, es_from_atom(error == ES_ENOMEM ? es_am_system_limit : es_am_not_owner));
}

void *esi_endpoint_load(struct esi_process *self, const void *endpoint, struct esi_chan_waiter *waiter)
{
    struct esi_chan *in = esi_chan_of(endpoint);
    if (esi_endpoint_try(endpoint, waiter) != ES_OK)
        esi_end_with(self, es_from_atom(es_am_not_owner));
    atomic_store_explicit(&in->owner[ESI_CHAN_IN], 0, memory_order_relaxed);
    atomic_store_explicit(&in->back->owner[ESI_CHAN_OUT], 0, memory_order_relaxed);
    return esi_endpoint_enter(in, (uint16_t)esi_endpoint_stage(in));
}

/* Closes an end. `reason`, of esi_keep_outside(), is for the other side. */
static void close_end(struct esi_chan *chan, int end, es_term reason)
{
    esi_spin_lock(&chan->lock);
    bool is_first = es_is_none(chan->reason);
    if (is_first)
        chan->reason = reason;
    esi_exchange_close(chan, end);
    esi_chan_unlock_or_free(chan);
    if (!is_first)
        esi_drop_outside(reason);
}

void esi_endpoint_close(struct esi_chan *in, es_term reason)
{
    esi_assert(in->back);
    esi_endpoint_enter(in, ESI_CONTRACT_END);
    close_end(in->back, ESI_CHAN_OUT, reason);
    close_end(in, ESI_CHAN_IN, es_from_atom(es_am_normal));
}

void esi_endpoint_free(const void *endpoint)
{
    struct esi_chan *in = esi_chan_of(endpoint);
    if (esi_endpoint_is_current(in, endpoint))
        esi_endpoint_close(in, es_from_atom(es_am_normal));
}
