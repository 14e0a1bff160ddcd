/* payload.c - values that own something: who owns it while it is on its way. */
#include "chan/payload.h"

#include <string.h>
#include "chan/waiter.h"
#include "chan/exchange.h"
#include "chan/endpoint_hooks.h"
#include "proc/mailbox/message.h"
#include "proc/process/memory.h"

const struct esi_endpoint_hooks *esi_endpoint_hooks;

/* ---- ends of other channels ---- */

static bool is_end(const void *object)
{
    return esi_chan_generation(object) != 0;
}

/* On the way an end has no owner. Returns its handle, which is new for an endpoint. */
static void *load_end(struct esi_process *self, void *handle)
{
    struct esi_chan *chan = esi_chan_of(handle);
    struct esi_chooser *chooser = esi_chooser_of(self);
    if (esi_handle_kind(handle) == ESI_HANDLE_WHOLE || !chooser)
        esi_badarg(self, "chan_give");
    if (esi_handle_kind(handle) == ESI_HANDLE_OTHER)
        return esi_endpoint_hooks->load(self, handle, chooser);
    if (!esi_chan_lock(chan, handle))
        return handle; /* it is closed, which its receiver will find out */
    es_err error = esi_chooser_take_end(chan, esi_end_of(handle), chooser);
    if (error == ES_OK && !chan->is_shared[esi_end_of(handle)])
        atomic_store_explicit(&chan->owner[esi_end_of(handle)], 0, memory_order_relaxed);
    esi_chan_unlock(chan);
    if (error != ES_OK)
        esi_end_with(self, es_from_atom(error == ES_EBUSY ? es_am_not_owner : es_am_system_limit));
    return handle;
}

static void free_end(void *handle)
{
    struct esi_chan *chan = esi_chan_of(handle);
    if (esi_handle_kind(handle) == ESI_HANDLE_OTHER) {
        esi_endpoint_hooks->free(handle);
    } else if (esi_chan_lock(chan, handle)) {
        int end = esi_end_of(handle);
        if (atomic_load_explicit(&chan->owner[end], memory_order_relaxed) == 0) { /* else it is shared */
            if (es_is_none(chan->reason))
                chan->reason = es_from_atom(es_am_normal);
            esi_exchange_close(chan, end);
        }
        esi_chan_unlock_or_free(chan);
    }
}

static void unload_end(struct esi_process *self, void *handle)
{
    struct esi_chan *chan = esi_chan_of(handle);
    struct esi_chooser *chooser = esi_chooser_of(self);
    es_err error = chooser ? ES_OK : ES_ENOMEM;
    if (chooser && esi_handle_kind(handle) == ESI_HANDLE_OTHER) {
        error = esi_endpoint_hooks->take(handle, chooser);
    } else if (chooser && esi_chan_lock(chan, handle)) {
        error = esi_chooser_take_end(chan, esi_end_of(handle), chooser);
        esi_chan_unlock(chan);
    }
    if (error == ES_OK)
        return;
    free_end(handle);
    esi_process_doom(self, es_from_atom(es_am_system_limit));
}

/* ---- objects ---- */

void esi_cargo_look_at(const void *object)
{
    const void *header = is_end(object) ? (const void *)esi_chan_of(object) : esi_message_of(object);
    (void)*(const volatile uint8_t *)header;
}

void *esi_cargo_load_object(struct esi_process *self, void *object, uintptr_t place)
{
    if (object && !is_end(object))
        return esi_memory_take(self, object, "chan_give", place)->words;
    return object ? load_end(self, object) : NULL;
}

void esi_cargo_unload_object(struct esi_process *self, void *object)
{
    if (is_end(object))
        unload_end(self, object);
    else if (object)
        esi_memory_hang(self, esi_message_of(object));
}

void esi_cargo_free_object(void *object)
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

static void object_unload(struct esi_process *self, struct esi_cargo cargo, void *value)
{
    (void)cargo;
    esi_cargo_unload_object(self, object_in(value));
}

static void object_free(struct esi_cargo cargo, void *value)
{
    (void)cargo;
    esi_cargo_free_object(object_in(value));
}

const struct esi_cargo_kind esi_cargo_object = {object_free, object_unload};

void esi_cargo_unload(struct esi_process *self, struct esi_cargo cargo, void *value)
{
    if (!cargo.kind)
        return;
    cargo.kind->unload(self, cargo, value);
    if (self->is_doomed)
        esi_end_now(self);
}
