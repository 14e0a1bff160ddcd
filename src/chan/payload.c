/* payload.c - moves the ownership of objects and ends from a sender to a receiver. */
#include "chan/payload.h"

#include <string.h>
#include "chan/misuse.h"
#include "chan/waiter.h"
#include "chan/exchange.h"
#include "chan/endpoint_hooks.h"
#include "proc/mailbox/message.h"
#include "proc/process/end_state.h"
#include "proc/process/memory.h"

const struct esi_endpoint_hooks *esi_endpoint_hooks;

/* ---- ends of other channels ---- */

static bool is_end(const void *object)
{
    return esi_chan_generation(object) != 0;
}

/* In a channel an end has no owner. Returns its handle, which is new for an endpoint. */
static void *load_end(struct esi_process *self, void *handle)
{
    struct esi_chan *chan = esi_chan_of(handle);
    struct esi_chan_waiter *waiter = esi_chan_waiter_of(self);
    if (esi_handle_kind(handle) == ESI_HANDLE_WHOLE || !waiter)
        esi_badarg(self, "chan_give");
    if (esi_handle_kind(handle) == ESI_HANDLE_OTHER)
        return esi_endpoint_hooks->load(self, handle, waiter);
    if (!esi_chan_lock(chan, handle))
        return handle; /* it is closed, which its receiver will find out */
    es_err error = esi_chan_waiter_take_end(chan, esi_end_of(handle), waiter);
    if (error == ES_OK && !chan->is_shared[esi_end_of(handle)])
        atomic_store_explicit(&chan->owner[esi_end_of(handle)], 0, memory_order_relaxed);
    esi_chan_unlock(chan);
    if (error == ES_EBUSY)
        esi_misuse_not_owner(self, esi_end_of(handle));
    if (error != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    return handle;
}

static void free_end(void *handle)
{
    struct esi_chan *chan = esi_chan_of(handle);
    if (esi_handle_kind(handle) == ESI_HANDLE_OTHER) {
        esi_endpoint_hooks->free(handle);
    } else if (esi_chan_lock(chan, handle)) {
        int end = esi_end_of(handle);
        es_term reason = es_from_atom(es_am_normal);
        if (atomic_load_explicit(&chan->owner[end], memory_order_relaxed) == 0) { /* else it is shared */
            reason = esi_chan_swap_reason(chan, reason);
            esi_exchange_close(chan, end);
        }
        esi_chan_unlock_or_free(chan);
        esi_drop_outside(reason);
    }
}

static void unload_end(struct esi_process *self, void *handle)
{
    struct esi_chan *chan = esi_chan_of(handle);
    struct esi_chan_waiter *waiter = esi_chan_waiter_of(self);
    es_err error = waiter ? ES_OK : ES_ENOMEM;
    if (waiter && esi_handle_kind(handle) == ESI_HANDLE_OTHER) {
        error = esi_endpoint_hooks->take(handle, waiter);
    } else if (waiter && esi_chan_lock(chan, handle)) {
        error = esi_chan_waiter_take_end(chan, esi_end_of(handle), waiter);
        esi_chan_unlock(chan);
    }
    if (error == ES_OK)
        return;
    free_end(handle);
    esi_process_doom(self, es_from_atom(es_am_system_limit));
}

/* ---- objects ---- */

void esi_payload_probe(const void *object)
{
    const void *header = is_end(object) ? (const void *)esi_chan_of(object) : esi_message_of(object);
    (void)*(const volatile uint8_t *)header;
}

void *esi_payload_load_object(struct esi_process *self, void *object, uintptr_t call_site)
{
    if (object && !is_end(object))
        return esi_memory_take(self, object, "chan_give", call_site)->words;
    return object ? load_end(self, object) : NULL;
}

void esi_payload_unload_object(struct esi_process *self, void *object)
{
    if (is_end(object))
        unload_end(self, object);
    else if (object)
        esi_memory_hang(self, esi_message_of(object));
}

void esi_payload_free_object(void *object)
{
    if (is_end(object))
        free_end(object);
    else if (object)
        esi_message_free(esi_message_of(object));
}

static void *object_in(const void *value)
{
    void *object;
    memcpy(&object, value, sizeof object);
    return object;
}

static void object_unload(struct esi_process *self, struct esi_payload payload, void *value)
{
    (void)payload;
    esi_payload_unload_object(self, object_in(value));
}

static void object_free(struct esi_payload payload, void *value)
{
    (void)payload;
    esi_payload_free_object(object_in(value));
}

const struct esi_payload_kind esi_payload_object = {object_free, object_unload};

void esi_payload_unload(struct esi_process *self, struct esi_payload payload, void *value)
{
    if (!payload.kind)
        return;
    payload.kind->unload(self, payload, value);
    if (esi_process_is_doomed(self))
        esi_end_now(self);
}
