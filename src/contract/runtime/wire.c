/* wire.c - converts the messages of a contract to terms and back. */
#include "contract/runtime/wire.h"

#include <ctype.h>
#include <engset/build.h>
#include <engset/memory.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "contract/runtime/range.h"
#include "contract/runtime/conversation.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"
#include "term/struct.h"

enum { NAME_BYTES = 130, BEFORE_ARGUMENTS = 3 };

/* Writes `name` in lower case with underscores. */
static void wire_name(const char *name, char out[NAME_BYTES])
{
    size_t length = 0;
    for (size_t i = 0; name[i] && length + 2 < NAME_BYTES; i++) {
        bool begins_word = i > 0 && isupper((unsigned char)name[i]) && name[i - 1] != '_' &&
                           (!isupper((unsigned char)name[i - 1]) || islower((unsigned char)name[i + 1]));
        if (begins_word)
            out[length++] = '_';
        out[length++] = (char)tolower((unsigned char)name[i]);
    }
    out[length] = '\0';
}

static struct es_struct_field plain(const struct es_contract_field *field)
{
    return (struct es_struct_field){
        .name = field->name, .offset = field->offset, .size = field->size, .kind = field->kind};
}

static const void *fields_of(const void *message)
{
    return (const uint8_t *)message + ESI_CONTRACT_FIELDS_AT;
}

/* An array of such elements is a binary. */
static bool is_byte_array(const struct es_contract_field *field)
{
    return field->kind == ESI_FIELD_BOUNDED &&
           ((const struct es_contract_type *)field->type)->fields->kind == ESI_FIELD_U8;
}

/* ---- to a term ---- */

static es_err add_plain(es_builder *b, const struct es_struct_field *field, const void *object)
{
    struct esi_offheap *chain = NULL;
    size_t words = esi_field_measure(field, object);
    if (words == SIZE_MAX)
        return ES_ENOMEM;
    uint64_t *scratch = es_alloc((words ? words : 1) * sizeof *scratch), *to = scratch;
    const uint32_t before = esi_uninterrupted_begin(); /* it counts references to binaries */
    es_term term = esi_field_to_term(field, object, &to, &chain);
    esi_uninterrupted_end(before);
    if (!es_is_none(term))
        es_build(b, term);
    esi_offheap_release(chain);
    es_free(scratch);
    return es_is_none(term) ? ES_ENOMEM : ES_OK;
}

/* Adds the tuple of each struct; several are a list. */
static es_err add_structs(es_builder *b, const struct es_struct_descriptor *type, const uint8_t *at,
                          size_t size)
{
    es_err error = ES_OK;
    if (size > type->size)
        es_build_list(b);
    for (size_t offset = 0; offset < size && error == ES_OK; offset += type->size) {
        es_atom name;
        error = esi_struct_atom(type, &name);
        if (error != ES_OK)
            break;
        es_build_tuple(b);
        es_build(b, name);
        for (uint32_t i = 0; i < type->field_count && error == ES_OK; i++)
            error = add_plain(b, &type->fields[i], at + offset);
        es_build_end(b);
    }
    if (size > type->size)
        es_build_end(b);
    return error;
}

es_err esi_wire_build_struct(es_builder *b, const struct es_struct_descriptor *type, const void *object)
{
    return add_structs(b, type, object, type->size);
}

static es_err add_field(es_builder *b, const struct es_contract_field *field, const void *object);

static es_err add_atom(es_builder *b, const char *text)
{
    es_atom atom;
    es_err error = es_atom_make(text, strlen(text), &atom);
    if (error == ES_OK)
        es_build(b, atom);
    return error;
}

/* Adds a value of a struct es_contract_type. Its sender has checked the ranges. */
static es_err add_typed(es_builder *b, const struct es_contract_field *field, const uint8_t *at)
{
    const struct es_contract_type *type = field->type;
    const uint32_t number = esi_range_number(field, at);
    es_err error = ES_OK;
    if (field->kind == ESI_FIELD_ENUM)
        return add_atom(b, type->values[number]);
    if (is_byte_array(field)) {
        es_build(b, es_bytes(at + type->fields->offset, number));
        return ES_OK;
    }
    if (field->kind == ESI_FIELD_RECORD) {
        es_build_tuple(b);
        error = add_atom(b, type->name);
    } else {
        es_build_list(b);
    }
    for (uint32_t i = 0; i < number && error == ES_OK; i++) {
        const struct es_contract_field part = esi_range_part(field, i);
        error = add_field(b, &part, at);
    }
    es_build_end(b);
    return error;
}

static es_err add_field(es_builder *b, const struct es_contract_field *field, const void *object)
{
    const uint8_t *at = (const uint8_t *)object + field->offset;
    const struct es_struct_descriptor *type = field->type;
    struct es_struct_field same = plain(field);
    es_term term;
    void *pointer;
    switch (field->kind) {
    case ESI_FIELD_TERM:
    case ESI_FIELD_BYTES:
        memcpy(&term, at, sizeof term);
        es_build(b, term);
        return ES_OK;
    case ESI_FIELD_OBJECT:
        memcpy(&pointer, at, sizeof pointer);
        return add_structs(b, type, pointer, type->size);
    case ESI_FIELD_ENDPOINT:
        return ES_EINVAL;
    case ESI_FIELD_STRUCT:
        return add_structs(b, type, at, field->size);
    default:
        return field->kind >= ESI_FIELD_ENUM ? add_typed(b, field, at) : add_plain(b, &same, object);
    }
}

static es_err make_atom(const char *name, es_atom *out)
{
    char text[NAME_BYTES];
    wire_name(name, text);
    return es_atom_make(text, strlen(text), out);
}

es_err esi_wire_write(const struct es_contract *contract, es_term ref, const void *message, es_term *out)
{
    const struct es_contract_message *type = &contract->messages[*(const uint32_t *)message];
    es_atom contract_name, name;
    es_err error = es_atom_make(contract->name, strlen(contract->name), &contract_name);
    if (error == ES_OK)
        error = make_atom(type->name, &name);
    if (error != ES_OK)
        return error;
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build(b, contract_name);
    es_build(b, ref);
    es_build(b, name);
    for (int i = 0; i < type->field_count && error == ES_OK; i++)
        error = add_field(b, &type->fields[i], fields_of(message));
    es_build_end(b);
    if (error == ES_OK)
        *out = es_builder_finish(b);
    else
        es_builder_free(b);
    return error;
}

/* ---- from a term ---- */

int esi_wire_number(const struct es_contract *contract, es_term term)
{
    char text[NAME_BYTES];
    es_atom name;
    if (!es_get_atom(es_tuple_get(term, BEFORE_ARGUMENTS - 1), &name))
        return -1;
    for (int i = 0; i < contract->message_count; i++) {
        wire_name(contract->messages[i].name, text);
        if (strcmp(text, es_atom_text(name)) == 0)
            return i;
    }
    return -1;
}

static es_err read_structs(const struct es_struct_descriptor *type, es_term term, uint8_t *at, size_t size)
{
    es_term head = term;
    if (size == type->size)
        return esi_struct_from_term(type, term, at);
    for (size_t offset = 0; offset < size; offset += type->size) {
        if (!es_get_cons(term, &head, &term))
            return es_is_nil(term) ? ES_ERANGE : ES_EINVAL;
        es_err error = esi_struct_from_term(type, head, at + offset);
        if (error != ES_OK)
            return error;
    }
    return es_is_nil(term) ? ES_OK : ES_ERANGE;
}

static es_err read_object(const struct es_struct_descriptor *type, es_term term, uint8_t *at)
{
    void *object = esi_new(type);
    es_err error = esi_struct_from_term(type, term, object);
    if (error != ES_OK) {
        es_free(object);
        return error;
    }
    if (esi_struct_has_terms(esi_message_of(object)->type)) { /* they are parts of `term` so far */
        struct esi_process *self = esi_enter();
        object = esi_payload_load_object(self, object, 0);
        esi_payload_unload(self, (struct esi_payload){.kind = &esi_payload_object}, &object);
        esi_leave();
    }
    memcpy(at, &object, sizeof object);
    return ES_OK;
}

static bool is_atom_of(es_term term, const char *text)
{
    es_atom atom;
    return es_get_atom(term, &atom) && strcmp(es_atom_text(atom), text) == 0;
}

static es_err read_enum(const struct es_contract_type *type, es_term term, uint8_t *at)
{
    for (uint32_t i = 0; i < type->count; i++)
        if (is_atom_of(term, type->values[i])) {
            memcpy(at, &i, sizeof i);
            return ES_OK;
        }
    return ES_EINVAL;
}

static es_err read_record(const struct es_contract_type *type, es_term term, uint8_t *at)
{
    if (es_tuple_size(term) != 1 + (size_t)type->count || !is_atom_of(es_tuple_get(term, 0), type->name))
        return ES_EINVAL;
    es_err error = ES_OK;
    for (uint32_t i = 0; i < type->count && error == ES_OK; i++)
        error = esi_wire_read_field(&type->fields[i], es_tuple_get(term, 1 + i), at, true);
    return error;
}

static es_err read_array(const struct es_contract_field *field, es_term term, uint8_t *at)
{
    const struct es_contract_type *type = field->type;
    uint32_t count = 0;
    es_bin bytes;
    if (is_byte_array(field)) {
        if (!es_get_bin(term, &bytes))
            return ES_EINVAL;
        if (bytes.size > type->count)
            return ES_ERANGE;
        count = (uint32_t)bytes.size;
        if (count)
            memcpy(at + type->fields->offset, bytes.data, count);
    } else {
        for (es_term head; es_get_cons(term, &head, &term); count++) {
            const struct es_contract_field part = esi_range_part(field, count);
            es_err error = count < type->count ? esi_wire_read_field(&part, head, at, true) : ES_ERANGE;
            if (error != ES_OK)
                return error;
        }
        if (!es_is_nil(term))
            return ES_EINVAL;
    }
    if (field->kind == ESI_FIELD_FIXED)
        return count == type->count ? ES_OK : ES_ERANGE;
    memcpy(at, &count, sizeof count);
    return ES_OK;
}

es_err esi_wire_read_field(const struct es_contract_field *field, es_term term, void *object, bool is_lent)
{
    uint8_t *at = (uint8_t *)object + field->offset;
    struct es_struct_field same = plain(field);
    es_term kept;
    es_bin bytes;
    switch (field->kind) {
    case ESI_FIELD_BYTES:
        if (!es_get_bin(term, &bytes))
            return ES_EINVAL;
        /* fall through */
    case ESI_FIELD_TERM:
        kept = is_lent ? term : es_keep(term);
        memcpy(at, &kept, sizeof kept);
        return ES_OK;
    case ESI_FIELD_OBJECT:
        return read_object(field->type, term, at);
    case ESI_FIELD_ENDPOINT:
        return ES_EINVAL;
    case ESI_FIELD_STRUCT:
        return read_structs(field->type, term, at, field->size);
    case ESI_FIELD_ENUM:
        return read_enum(field->type, term, at);
    case ESI_FIELD_RECORD:
        return read_record(field->type, term, at);
    case ESI_FIELD_FIXED:
    case ESI_FIELD_BOUNDED:
        return read_array(field, term, at);
    default:
        return esi_field_from_term(&same, term, object);
    }
}

es_err esi_wire_read(const struct es_contract *contract, int number, es_term term, void *message)
{
    const struct es_contract_message *type = &contract->messages[number];
    es_err error = ES_OK;
    *(uint32_t *)message = (uint32_t)number;
    if (es_tuple_size(term) != (size_t)BEFORE_ARGUMENTS + type->field_count)
        return ES_EINVAL;
    void *object = (uint8_t *)message + ESI_CONTRACT_FIELDS_AT;
    memset(object, 0, type->size);
    for (int i = 0; i < type->field_count && error == ES_OK; i++)
        error = esi_wire_read_field(&type->fields[i], es_tuple_get(term, (size_t)BEFORE_ARGUMENTS + i),
                                    object, false);
    return error;
}
