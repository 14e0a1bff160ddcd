/* chan/payload.h - what the values of a channel own: memory, terms, and ends of other channels.
 *
 * A value that owns something is loaded by its sender, which owns it no more, and unloaded by its receiver.
 * In between it has no owner: if no process receives it, esi_payload_free() frees it. */
#ifndef CHAN_PAYLOAD_H
#define CHAN_PAYLOAD_H

#include <engset/base.h>
#include <engset/term.h>
#include <stdbool.h>

struct es_contract;
struct es_struct_descriptor;
struct esi_process;

struct esi_payload {
    const struct esi_payload_kind *kind; /* NULL: plain bytes */
    union {
        const struct es_contract *contract; /* of a message */
        const struct es_struct_descriptor
            *type; /* of an object that is a boxed value (boxed_value.h); else NULL */
    };
};

struct esi_payload_kind {
    /* Frees the payload of the value. Any thread, in the runtime, without a channel's lock. */
    void (*free)(struct esi_payload payload, void *value);
    /* Gives it to `self`, which may be doomed by that. */
    void (*unload)(struct esi_process *self, struct esi_payload payload, void *value);
};

/* A pointer to memory of es_new(), or an end: es_chan_give(). */
extern const struct esi_payload_kind esi_payload_object;

static inline void esi_payload_free(struct esi_payload payload, void *value)
{
    if (payload.kind)
        payload.kind->free(payload, value);
}

/* An object is memory of es_new(), or the handle of an end or of an endpoint. */

/* A wild pointer faults here, as the program's own error. */
void esi_payload_probe(const void *object);

/* `self` gives away `object` by a call at `call_site` in the program. Returns the object, which may have
 * moved, or an endpoint's new handle. It ends as by es_give() if it does not own it. The process itself, in
 * the runtime. */
void *esi_payload_load_object(struct esi_process *self, void *object, uintptr_t call_site);

/* Gives a loaded object to `self`, or frees it. */
void esi_payload_unload_object(struct esi_process *self, void *object);
void esi_payload_free_object(void *object);

/* `self` now owns the payload of the value. May end the process: it may exceed its memory limit. */
void esi_payload_unload(struct esi_process *self, struct esi_payload payload, void *value);

#endif
