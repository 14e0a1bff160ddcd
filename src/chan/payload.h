/* chan/payload.h - what the values of a channel own: memory, terms, and ends of other channels.
 *
 * A value that owns something is loaded by its sender, which owns it no more, and unloaded by its
 * receiver. In between it belongs to nobody: if no process receives it, esi_cargo_free() frees it. */
#ifndef CHAN_PAYLOAD_H
#define CHAN_PAYLOAD_H

#include <engset/base.h>
#include <engset/term.h>
#include <stdbool.h>

struct es_contract;
struct es_struct_descriptor;
struct esi_process;

struct esi_cargo {
    const struct esi_cargo_kind *kind; /* NULL: plain bytes */
    union {
        const struct es_contract *contract; /* of a message */
        const struct es_struct_descriptor
            *type; /* of an object that is a boxed value (boxed_value.h); else NULL */
    };
};

struct esi_cargo_kind {
    /* Frees what the value has. Any thread, in the runtime, without a channel's lock. */
    void (*free)(struct esi_cargo cargo, void *value);
    /* Gives it to `self`, which may be doomed by that. */
    void (*unload)(struct esi_process *self, struct esi_cargo cargo, void *value);
};

/* A pointer to memory of es_new(), or an end: es_chan_give(). */
extern const struct esi_cargo_kind esi_cargo_object;

static inline void esi_cargo_free(struct esi_cargo cargo, void *value)
{
    if (cargo.kind)
        cargo.kind->free(cargo, value);
}

/* An object is memory of es_new(), or the handle of an end or of an endpoint. */

/* A wild pointer faults here, as the program's own error. */
void esi_cargo_look_at(const void *object);

/* `self` gives away `object` by a call at `place` in the program. Returns the object, which may have
 * moved, or an endpoint's new handle. It ends as by es_give() if it does not own it.
 * The process itself, in the runtime. */
void *esi_cargo_load_object(struct esi_process *self, void *object, uintptr_t place);

/* Gives a loaded object to `self`, or frees it. */
void esi_cargo_unload_object(struct esi_process *self, void *object);
void esi_cargo_free_object(void *object);

/* `self` now owns what the value has. May end the process: it may exceed its memory limit. */
void esi_cargo_unload(struct esi_process *self, struct esi_cargo cargo, void *value);

#endif
