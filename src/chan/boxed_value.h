/* chan/boxed_value.h - gives each process the values of a channel in the layout that its own code has.
 *
 * A struct of ES_STRUCT() is boxed if it has terms, or if the node can load new versions of its code
 * (es_release_open()). The channel then holds a pointer to a typed message, as for es_chan_give(). So each
 * value has the type of its sender, and two new processes lose no field in a channel that an old one has
 * made.
 *
 * The process itself calls these functions, in the runtime, without a lock. They may end it with
 * {bad_layout, What} or system_limit. */
#ifndef CHAN_BOXED_VALUE_H
#define CHAN_BOXED_VALUE_H

#include "chan/chan.h"

/* Are the values plain bytes of this size? relaxed: the field is constant while the handle is valid, and the
 * lock decides whether it is. */
static inline bool esi_value_is_plain(const void *handle, uint32_t size)
{
    return atomic_load_explicit(&esi_chan_of(handle)->plain_size, memory_order_relaxed) == size;
}

/* Returns the type for a new channel whose values must be boxed, or NULL. */
const struct es_struct_descriptor *
esi_value_boxed_type(struct esi_process *self, struct esi_struct_scope *scope, const char *name, size_t size);

/* Returns the caller's type for a channel whose values are not plain. NULL: the channel is gone. */
const struct es_struct_descriptor *esi_value_type(struct esi_process *self, const void *handle, uint32_t size,
                                                  struct esi_struct_scope *scope);

/* Returns a copy of `value` as an object without an owner; NULL: no memory. */
void *esi_value_box(struct esi_process *self, const struct es_struct_descriptor *type, const void *value);

/* Writes the received `box` to `value`, and frees it. `self` owns the terms. */
void esi_value_unbox(struct esi_process *self, const struct es_struct_descriptor *type, void *box,
                     void *value);

/* As esi_payload_unload() for a given object, which is converted to the struct of its name in `scope`, if
 * any. */
void esi_value_unload(struct esi_process *self, struct esi_payload payload, void *value,
                      struct esi_struct_scope *scope);

/* Converts the unloaded object whose pointer is at `slot` to `type`. */
void esi_value_convert(struct esi_process *self, const struct es_struct_descriptor *type, void *slot);

#endif
