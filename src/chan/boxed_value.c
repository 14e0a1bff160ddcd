/* boxed_value.c - finds the struct that the user of a channel means, and converts values to it. */
#include "chan/boxed_value.h"

#include <string.h>
#include "proc/fault/error_trace.h"
#include "proc/mailbox/typed.h"
#include "proc/node/hooks.h"
#include "proc/process/end_change.h"
#include "proc/process/memory.h"
#include "proc/process/misuse.h"
#include "term/struct.h"

ES_ATOMS(bad_layout, size_);

static ES_NORETURN void value_refuse(struct esi_process *self, es_term what)
{
    esi_end_mark_error(self);
    esi_error_trace_note(self);
    esi_end_with(self, es_lend(ES_TUPLE(bad_layout, what)));
}

static const struct es_struct_descriptor *value_keep_type(struct esi_process *self,
                                                          const struct es_struct_descriptor *type)
{
    type = esi_struct_kept(type);
    if (!type)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    return type;
}

/* ---- the caller's struct ---- */

/* Returns the struct of this name, and of this size unless that is 0: the one of the caller's file, else
 * `sent` if another file has it, else that of any file. NULL: there is none. */
static const struct es_struct_descriptor *scope_find(const struct esi_struct_scope *scope, const char *name,
                                                     size_t size, const struct es_struct_descriptor *sent)
{
    const struct es_struct_descriptor *found = NULL;
    for (const struct esi_struct_entry *it = scope->first; it != scope->end; it++) {
        if ((size && it->type->size != size) || strcmp(it->type->name, name) != 0)
            continue;
        if (strcmp(it->file, scope->file) == 0)
            return it->type;
        if (!found || (sent && esi_struct_is_same(it->type, sent)))
            found = it->type;
    }
    return found;
}

/* Returns the caller's form of the struct `sent`; `sent` itself if the caller declares none. */
static const struct es_struct_descriptor *scope_translate(struct esi_process *self,
                                                          struct esi_struct_scope *scope,
                                                          const struct es_struct_descriptor *sent,
                                                          size_t size)
{
    if (!esi_code_hooks.has_versions)
        return sent;
    const struct es_struct_descriptor **cached =
        &scope->found[(sent->atom->w >> 3) % (sizeof scope->found / sizeof(void *))];
    /* relaxed, as the store below: the pointer is only compared. */
    if (__atomic_load_n(cached, __ATOMIC_RELAXED) == sent)
        return sent;
    const struct es_struct_descriptor *type = scope_find(scope, sent->name, size, sent);
    if (!type)
        return sent;
    type = value_keep_type(self, type);
    if (type == sent)
        __atomic_store_n(cached, type, __ATOMIC_RELAXED);
    return type;
}

const struct es_struct_descriptor *
esi_value_boxed_type(struct esi_process *self, struct esi_struct_scope *scope, const char *name, size_t size)
{
    const char *blank = strrchr(name, ' '); /* behind `struct` */
    const struct es_struct_descriptor *type = scope_find(scope, blank ? blank + 1 : name, size, NULL);
    if (!type)
        return NULL;
    type = value_keep_type(self, type);
    return esi_code_hooks.has_versions || esi_struct_has_terms(type) ? type : NULL;
}

const struct es_struct_descriptor *esi_value_type(struct esi_process *self, const void *handle, uint32_t size,
                                                  struct esi_struct_scope *scope)
{
    struct esi_chan *chan = esi_chan_of(handle);
    if (!esi_chan_lock(chan, handle))
        return NULL;
    const uint32_t plain_size = chan->plain_size;
    const struct es_struct_descriptor *type = plain_size ? NULL : chan->payload.type;
    esi_chan_unlock(chan);
    if (!type)
        value_refuse(self, es_lend(ES_TUPLE(size_, plain_size, size)));
    type = scope_translate(self, scope, type, size);
    if (type->size != size)
        value_refuse(self, es_from_atom(*type->atom));
    return type;
}

/* ---- values ---- */

static void value_free(struct esi_process *self, void *object)
{
    esi_memory_unhang(self, esi_message_of(object));
    esi_message_free(esi_message_of(object));
}

/* Replaces the pointer at `slot`, to an object of `self`, by one to a `type`. */
static void value_convert(struct esi_process *self, const struct es_struct_descriptor *type, void *slot)
{
    struct esi_message *block;
    void *object;
    memcpy(&object, slot, sizeof object);
    if (esi_message_of(object)->type == type)
        return;
    es_err error = esi_struct_convert(type, esi_message_of(object), &block);
    if (error == ES_ENOMEM)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    if (error != ES_OK)
        value_refuse(self, es_from_atom(*type->atom));
    value_free(self, object);
    esi_memory_hang(self, block);
    esi_memory_end_if_doomed(self);
    memcpy(slot, &(void *){block->words}, sizeof object);
}

void *esi_value_box(struct esi_process *self, const struct es_struct_descriptor *type, const void *value)
{
    struct esi_message *block;
    es_err error = esi_struct_copy(type, value, &block);
    if (error == ES_EINVAL)
        esi_misuse_term(self, "chan_send");
    return error == ES_OK ? block->words : NULL;
}

static es_err value_keep_term(es_term *term, void *self)
{
    return esi_keep_as(self, *term, term);
}

void esi_value_unbox(struct esi_process *self, const struct es_struct_descriptor *type, void *box,
                     void *value)
{
    esi_payload_unload(self, (struct esi_payload){.kind = &esi_payload_object}, &box);
    value_convert(self, type, &box);
    if (esi_struct_each_term(type, box, value_keep_term, self) != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    memcpy(value, box, type->size);
    value_free(self, box);
}

void esi_value_unload(struct esi_process *self, struct esi_payload payload, void *value,
                      struct esi_struct_scope *scope)
{
    void *object;
    esi_payload_unload(self, payload, value);
    if (!scope || !esi_code_hooks.has_versions)
        return;
    memcpy(&object, value, sizeof object);
    if (esi_chan_generation(object) == 0) /* else it is an end */
        value_convert(self, scope_translate(self, scope, esi_message_of(object)->type, 0), value);
}

void esi_value_convert(struct esi_process *self, const struct es_struct_descriptor *type, void *slot)
{
    value_convert(self, value_keep_type(self, type), slot);
}
