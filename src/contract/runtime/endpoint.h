/* contract/runtime/endpoint.h - the ends of conversations: their owners and their states.
 *
 * A conversation has two channels, one for each direction. The handle of an endpoint has the address of the
 * channel from which its side receives, and the number of the step in its high bits. That number
 * grows with each step and stays when the memory is used again: an old handle does not match. */
#ifndef CONTRACT_RUNTIME_ENDPOINT_H
#define CONTRACT_RUNTIME_ENDPOINT_H

#include <engset/contract.h>
#include "chan/waiter.h"

/* ---- stages: the number of a step, and a state ---- */

static inline uint32_t esi_stage_make(uint16_t step, uint16_t state)
{
    return (uint32_t)step << 16 | state;
}

static inline uint16_t esi_stage_step(uint32_t stage)
{
    return (uint16_t)(stage >> 16);
}

/* relaxed: only the process that has the endpoint changes it. Another one that uses an old handle sees a
 * stage that does not match. */
static inline uint32_t esi_endpoint_stage(const struct esi_chan *in)
{
    return atomic_load_explicit(&in->stage, memory_order_relaxed);
}

static inline void *esi_endpoint_enter(struct esi_chan *in, uint16_t state)
{
    uint16_t step = esi_generation_next(esi_stage_step(esi_endpoint_stage(in)));
    atomic_store_explicit(&in->stage, esi_stage_make(step, state), memory_order_relaxed);
    return esi_handle_make(in, step, ESI_HANDLE_OTHER);
}

static inline bool esi_endpoint_is_current(const struct esi_chan *in, const void *endpoint)
{
    return esi_stage_step(esi_endpoint_stage(in)) == esi_chan_generation(endpoint);
}

/* ---- its owner ---- */

/* As esi_endpoint_take(), but ES_ECLOSED: the endpoint is over. */
ES_CHECKED es_err esi_endpoint_try(const void *endpoint, struct esi_chan_waiter *waiter);

/* The process of `waiter` now has both channels' ends. If the endpoint is gone, it finds that out when it
 * uses it. ES_EBUSY: another process waits there. ES_ENOMEM. */
ES_CHECKED es_err esi_endpoint_take(const void *endpoint, struct esi_chan_waiter *waiter);

/* `self` uses the endpoint: it has it from now on. Ends `self` if the endpoint is over, or another process
 * waits there. */
void esi_endpoint_take_over(struct esi_process *self, const void *endpoint);
static inline void esi_endpoint_use(struct esi_process *self, const void *endpoint)
{
    uint64_t owner = atomic_load_explicit(&esi_chan_of(endpoint)->owner[ESI_CHAN_IN], memory_order_relaxed);
    if (__builtin_expect(owner != self->id, 0))
        esi_endpoint_take_over(self, endpoint);
}

/* Locks the two channels of a conversation, in the order of their addresses. */
void esi_endpoint_lock(struct esi_chan *a, struct esi_chan *b);

/* `self` gives the endpoint away; until esi_endpoint_take() it has no owner. Ends `self` if it does not have
 * it. Returns a new handle in the same state, so that the old one is stale. */
void *esi_endpoint_load(struct esi_process *self, const void *endpoint, struct esi_chan_waiter *waiter);

/* Closes both ends of the side that receives from `in`. The other side gets `reason`, which is of
 * esi_keep_outside(). */
void esi_endpoint_close(struct esi_chan *in, es_term reason);

/* Closes an endpoint without owner. */
void esi_endpoint_free(const void *endpoint);

#endif
