/* chan/cargo.h - what the values of a channel own: memory, terms, and ends of other channels.
 *
 * A value that owns something is loaded by its sender, which owns it no more, and unloaded by its
 * receiver. In between it belongs to nobody: if no process receives it, esi_cargo_free() frees it. */
#ifndef CHAN_CARGO_H
#define CHAN_CARGO_H

#include <engset/base.h>
#include <engset/term.h>
#include <stdbool.h>

struct es_contract;
struct es_contract_field;
struct es_contract_message;
struct es_struct_descriptor;
struct esi_process;

struct esi_cargo {
    const struct esi_cargo_kind *kind; /* NULL: plain bytes */
    union {
        const struct es_contract *contract;      /* of a message */
        const struct es_struct_descriptor *type; /* of an object that is a boxed value (value.h); else NULL */
    };
};

struct esi_cargo_kind {
    /* Frees what the value has. Any thread, in the runtime, without a channel's lock. */
    void (*free)(struct esi_cargo cargo, void *value);
};

/* A pointer to memory of es_new(), or an end: es_chan_give(). A message of a contract. */
extern const struct esi_cargo_kind esi_cargo_object, esi_cargo_message;

static inline void esi_cargo_free(struct esi_cargo cargo, void *value)
{
    if (cargo.kind)
        cargo.kind->free(cargo, value);
}

enum { ESI_TALK_FIELDS_AT = 8 }; /* in a message: behind its number */

/* An object is memory of es_new(), or the handle of an end or of an endpoint. */

/* A wild pointer faults here, as the program's own error. */
void esi_cargo_look_at(const void *object);
void esi_cargo_look_at_message(const struct es_contract_message *type, void *message);

/* The object or endpoint in a field of a message. */
void *esi_cargo_pointer(const struct es_contract_field *field, void *message);

/* `self` gives away `object` by a call at `place` in the program. Returns the object, which may have
 * moved, or an endpoint's new handle. It ends as by es_give() if it does not own it.
 * The process itself, in the runtime. */
void *esi_cargo_load_object(struct esi_process *self, void *object, uintptr_t place);

/* `self` gives away what the message at `value` has, and copies its terms. It ends as above, and with
 * system_limit if there is no memory. */
void esi_cargo_load_message(struct esi_process *self, const struct es_contract_message *message, void *value,
                            uintptr_t place);

/* `self` now owns what the value has. May end the process: it may exceed its memory limit. */
void esi_cargo_unload(struct esi_process *self, struct esi_cargo cargo, void *value);

/* `self` frees what it has received with a message. */
void esi_cargo_drop_message(struct esi_process *self, const struct es_contract_message *message, void *value);

#endif
