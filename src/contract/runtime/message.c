/* message.c - moves the terms, objects and endpoints of a message from its sender to its receiver. */
#include "contract/runtime/message.h"

#include <string.h>
#include "chan/boxed_value.h"
#include "proc/mailbox/message.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "term/copy.h"
#include "term/tag.h"

/* ---- terms ---- */

static es_term *term_at(void *slot)
{
    return slot;
}

static bool has_block(es_term term)
{
    return !es_is_none(term) && !esi_term_is_word(term);
}

static struct esi_message *block_of(es_term term)
{
    return esi_message_of((const void *)(uintptr_t)(term.w & ~(uint64_t)7));
}

static bool is_term(const struct es_contract_field *field)
{
    return field->kind == ESI_FIELD_TERM || field->kind == ESI_FIELD_BYTES;
}

static void *field_slot(const struct es_contract_field *field, void *value)
{
    return (uint8_t *)value + ESI_CONTRACT_FIELDS_AT + field->offset;
}

/* Replaces the terms by copies, each the first thing in its block. After an error the first `*count` fields
 * are copies. */
static es_err copy_terms(const struct es_contract_message *message, void *value, int *count)
{
    for (*count = 0; *count < message->field_count; ++*count) {
        es_term *slot = field_slot(&message->fields[*count], value);
        struct esi_message *block;
        if (!is_term(&message->fields[*count]) || !has_block(*slot))
            continue;
        es_err error = esi_message_copy(*slot, &block);
        if (error != ES_OK)
            return error;
        *slot = block->term;
    }
    return ES_OK;
}

/* ---- messages of a contract ---- */

enum { FIELDS_MAX = 32 }; /* `engset contract` refuses more */

static void *pointer_at(const void *slot)
{
    void *pointer;
    memcpy(&pointer, slot, sizeof pointer);
    return pointer;
}

void *esi_payload_pointer(const struct es_contract_field *field, void *message)
{
    return pointer_at(field_slot(field, message));
}

void esi_payload_probe_message(const struct es_contract_message *type, void *message)
{
    for (int i = 0; i < type->field_count; i++)
        if (type->fields[i].kind == ESI_FIELD_OBJECT || type->fields[i].kind == ESI_FIELD_ENDPOINT) {
            const void *object = esi_payload_pointer(&type->fields[i], message);
            if (object)
                esi_payload_probe(object);
        }
}

void esi_payload_load_message(struct esi_process *self, const struct es_contract_message *message,
                              void *value, uintptr_t caller)
{
    es_term moved[FIELDS_MAX];
    int copied;
    for (int i = 0; i < message->field_count; i++) {
        void *slot = field_slot(&message->fields[i], value);
        moved[i] = message->fields[i].kind == ESI_FIELD_BYTES ? *term_at(slot) : es_none();
        if (message->fields[i].kind == ESI_FIELD_OBJECT) {
            void *object = esi_payload_load_object(self, pointer_at(slot), caller);
            memcpy(slot, &object, sizeof object);
        }
    }
    es_err error = copy_terms(message, value, &copied);
    for (int i = 0; error == ES_OK && i < message->field_count; i++)
        esi_memory_drop(self, moved[i]); /* its long binaries are shared: only their header was copied */
    /* Last: if the process ends before, its ends close with it. */
    for (int i = 0; error == ES_OK && i < message->field_count; i++)
        if (message->fields[i].kind == ESI_FIELD_ENDPOINT) {
            void *endpoint =
                esi_payload_load_object(self, esi_payload_pointer(&message->fields[i], value), caller);
            memcpy(field_slot(&message->fields[i], value), &endpoint, sizeof endpoint);
        }
    if (error == ES_OK)
        return;
    for (int i = 0; i < message->field_count; i++) {
        void *slot = field_slot(&message->fields[i], value);
        if (is_term(&message->fields[i]) && i < copied && has_block(*term_at(slot)))
            esi_message_free(block_of(*term_at(slot)));
        else if (message->fields[i].kind == ESI_FIELD_OBJECT)
            esi_payload_free_object(pointer_at(slot));
    }
    if (error == ES_EINVAL)
        esi_badarg(self, "contract");
    esi_end_with(self, es_from_atom(es_am_system_limit));
}

void esi_payload_drop_message(struct esi_process *self, const struct es_contract_message *message,
                              void *value)
{
    for (int i = 0; i < message->field_count; i++) {
        const struct es_contract_field *field = &message->fields[i];
        void *slot = (uint8_t *)value + ESI_CONTRACT_FIELDS_AT + field->offset;
        if (field->kind == ESI_FIELD_TERM || field->kind == ESI_FIELD_BYTES) {
            esi_memory_drop(self, *term_at(slot));
        } else if (field->kind == ESI_FIELD_OBJECT || field->kind == ESI_FIELD_ENDPOINT) {
            esi_payload_free_object(esi_payload_load_object(self, pointer_at(slot), 0));
        }
    }
}

static const struct es_contract_message *message_of(struct esi_payload payload, const void *value)
{
    return &payload.contract->messages[*(const uint32_t *)value];
}

/* Calls one of the two functions for each object and term that the value owns. */
static void each(struct esi_payload payload, void *value, void *context, void (*object)(void *, void *),
                 void (*term)(void *, es_term))
{
    const struct es_contract_message *message = message_of(payload, value);
    for (int i = 0; message->has_moved && i < message->field_count; i++) {
        const struct es_contract_field *field = &message->fields[i];
        void *slot = (uint8_t *)value + ESI_CONTRACT_FIELDS_AT + field->offset;
        if (field->kind == ESI_FIELD_TERM || field->kind == ESI_FIELD_BYTES)
            term(context, *term_at(slot));
        else if (field->kind == ESI_FIELD_OBJECT || field->kind == ESI_FIELD_ENDPOINT)
            object(context, pointer_at(slot));
    }
}

static void take_object(void *self, void *object)
{
    esi_payload_unload_object(self, object);
}

static void take_term(void *self, es_term term)
{
    if (has_block(term))
        esi_memory_hang(self, block_of(term));
}

static void payload_unload(struct esi_process *self, struct esi_payload payload, void *value)
{
    each(payload, value, self, take_object, take_term);
}

static void drop_object(void *context, void *object)
{
    (void)context;
    esi_payload_free_object(object);
}

static void drop_term(void *context, es_term term)
{
    (void)context;
    if (has_block(term))
        esi_message_free(block_of(term));
}

static void payload_free(struct esi_payload payload, void *value)
{
    each(payload, value, NULL, drop_object, drop_term);
}

const struct esi_payload_kind esi_payload_message = {payload_free, payload_unload};

void esi_value_convert_message(struct esi_process *self, const struct es_contract_message *type,
                               void *message)
{
    for (int i = 0; esi_code_hooks.has_versions && i < type->field_count; i++) {
        const struct es_contract_field *field = &type->fields[i];
        if (field->kind == ESI_FIELD_OBJECT && esi_payload_pointer(field, message))
            esi_value_convert(self, field->type, (uint8_t *)message + ESI_CONTRACT_FIELDS_AT + field->offset);
    }
}
