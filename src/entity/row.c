/* row.c - see row.h. */
#include "entity/row.h"

#include <string.h>
#include <engset/behaviour.h>
#include <engset/build.h>
#include <engset/external.h>
#include <engset/memory.h>
#include "base/assert.h"
#include "term/struct.h"

enum { FORMAT = 1 };

static unsigned field_element_kind(const struct es_struct_field *field)
{
    return field->kind & (ESI_FIELD_ARRAY - 1);
}

static bool field_is_array(const struct es_struct_field *field)
{
    return field->kind >= ESI_FIELD_ARRAY;
}

static const struct es_struct_field *field_find(const struct es_struct_descriptor *type, const char *name)
{
    for (uint32_t i = 0; i < type->field_count; i++) {
        if (strcmp(type->fields[i].name, name) == 0)
            return &type->fields[i];
    }
    return NULL;
}

/* `name` is a key of a stored map. */
static const struct es_struct_field *field_find_stored(const struct es_struct_descriptor *type, es_term name)
{
    es_atom atom;
    return es_get_atom(name, &atom) ? field_find(type, es_atom_text(atom)) : NULL;
}

/* Returns the first element of `*list`, and moves on; none at its end. */
static es_term list_take(es_term *list)
{
    es_term head;
    return es_get_cons(*list, &head, list) ? head : es_none();
}

/* ---- types ---- */

es_err esi_row_check_type(const struct es_struct_descriptor *type)
{
    es_err error = ES_OK;
    for (uint32_t i = 0; i < type->field_count && error == ES_OK; i++) {
        const struct es_struct_field *field = &type->fields[i];
        const unsigned kind = field_element_kind(field);
        if (field->type)
            error = esi_row_check_type(field->type);
        else if (kind == ESI_FIELD_PID || kind == ESI_FIELD_REF)
            error =
                es_fail(ES_EINVAL,
                        "%s.%s cannot be stored: a pid or a reference does not survive its node. Use a name",
                        type->name, field->name);
    }
    return error;
}

/* Two nested structs may differ in their fields. */
static bool field_has_same_shape(const struct es_struct_field *a, const struct es_struct_field *b)
{
    if (a->kind != b->kind)
        return false;
    return a->type ? a->size / a->type->size == b->size / b->type->size : a->size == b->size;
}

es_err esi_row_check_change(const struct es_struct_descriptor *from, const struct es_struct_descriptor *to)
{
    es_err error = ES_OK;
    for (uint32_t i = 0; i < to->field_count && error == ES_OK; i++) {
        const struct es_struct_field *field = &to->fields[i];
        const struct es_struct_field *old = field_find(from, field->name);
        if (old && !field_has_same_shape(old, field))
            error = es_fail(ES_EINVAL,
                            "the stored field %s.%s has another type or size: give it a new name, and fill "
                            "it in code_change",
                            to->name, field->name);
        else if (old && field->type)
            error = esi_row_check_change(old->type, field->type);
    }
    return error;
}

/* ---- reading ---- */

/* The caller drops `*term`, also after an error. `*fields` is a part of it. */
static es_err row_parse(es_bin row, es_term *term, int32_t *version, es_term *fields)
{
    int64_t format;
    const int64_t used =
        row.size > ESI_ROW_BYTES_MAX ? ES_EINVAL : es_binary_to_term(row.data, row.size, ES_NEW_ATOMS, term);
    if (used == ES_ENOMEM || used == ES_ELIMIT)
        return (es_err)used;
    if (used != (int64_t)row.size || !es_get_int64(es_tuple_get(*term, 0), &format))
        return es_fail(ES_EINVAL, "the row is damaged: its %zu bytes are no stored state", row.size);
    if (format != FORMAT)
        return es_fail(ES_EINVAL, "the row has the format %lld, which needs a later Engset",
                       (long long)format);
    if (!es_match(*term, ES_TUPLE(ES_ANY, version, fields)) || !es_is_map(*fields))
        return es_fail(ES_EINVAL, "the row is damaged: it lacks its version or its fields");
    return ES_OK;
}

static es_err field_refuse(const struct es_struct_descriptor *type, const struct es_struct_field *field)
{
    return es_fail(ES_EINVAL, "the row's value of %s.%s does not fit the type of that field", type->name,
                   field->name);
}

static es_err struct_read(const struct es_struct_descriptor *type, es_term map, char *object);

static es_err field_read(const struct es_struct_descriptor *type, const struct es_struct_field *field,
                         es_term value, char *object)
{
    if (!field->type)
        return esi_field_from_term(field, value, object) == ES_OK ? ES_OK : field_refuse(type, field);
    es_err error = ES_OK;
    for (size_t offset = 0; offset < field->size && error == ES_OK; offset += field->type->size) {
        const es_term map = field_is_array(field) ? list_take(&value) : value;
        error = es_is_map(map) ? struct_read(field->type, map, object + field->offset + offset)
                               : field_refuse(type, field);
    }
    const bool has_more = field_is_array(field) && !es_is_nil(value);
    return error == ES_OK && has_more ? field_refuse(type, field) : error;
}

static es_err struct_read(const struct es_struct_descriptor *type, es_term map, char *object)
{
    es_err error = ES_OK;
    es_term name, value;
    for (size_t i = 0; error == ES_OK && es_map_at(map, i, &name, &value); i++) {
        const struct es_struct_field *field = field_find_stored(type, name);
        if (field)
            error = field_read(type, field, value, object);
    }
    return error;
}

static es_err row_keep_term(es_term *term, void *unused)
{
    (void)unused;
    *term = es_keep(*term);
    return ES_OK;
}

es_err esi_row_decode(const struct es_struct_descriptor *type, es_bin row, void *state, int32_t *version,
                      es_term *fields)
{
    es_term term = es_none(), map = es_none();
    es_err error = row_parse(row, &term, version, &map);
    if (error == ES_OK)
        error = struct_read(type, map, state);
    if (error == ES_OK) {
        esi_struct_each_term(type, state, row_keep_term, NULL);
        *fields = es_keep(map);
    } else {
        memset(state, 0, type->size);
    }
    es_drop(term);
    return error;
}

/* ---- writing ---- */

/* A part of the state: its bytes, its form by engset/struct.h, and its form in the previous row, or none. */
struct part {
    const char *bytes;
    es_term value, previous;
};

static es_term part_word(struct part part, size_t offset)
{
    es_term word;
    memcpy(&word, part.bytes + offset, sizeof word);
    return word;
}

/* esi_state_term() puts an atom in the place of a term that the process does not own. */
static bool field_owns_terms(const struct es_struct_field *field, struct part part)
{
    for (size_t offset = 0; offset < field->size; offset += sizeof(es_term)) {
        const es_term shown = field_is_array(field) ? list_take(&part.value) : part.value;
        const es_term held = part_word(part, offset);
        if (es_is_atom(shown) && !es_is_atom(held) && !es_is_none(held))
            return false;
    }
    return true;
}

static es_err struct_write(es_builder *builder, const struct es_struct_descriptor *type, struct part whole);

static es_err structs_write(es_builder *builder, const struct es_struct_field *field, struct part array)
{
    es_build_list(builder);
    for (size_t offset = 0; offset < field->size; offset += field->type->size) {
        const struct part element = {array.bytes + offset, list_take(&array.value),
                                     list_take(&array.previous)};
        const es_err error = struct_write(builder, field->type, element);
        if (error != ES_OK)
            return error;
    }
    es_build_end(builder);
    return ES_OK;
}

static es_err field_write(es_builder *builder, const struct es_struct_descriptor *type, uint32_t index,
                          struct part whole)
{
    const struct es_struct_field *field = &type->fields[index];
    es_atom name;
    const es_err error = es_atom_make(field->name, strlen(field->name), &name);
    if (error != ES_OK)
        return es_fail(error, "there is no atom for the name of %s.%s", type->name, field->name);
    const struct part part = {whole.bytes + field->offset, es_tuple_get(whole.value, 1 + index),
                              es_map_get(whole.previous, es_from_atom(name))};
    esi_assert(!es_is_none(part.value));

    /* Such a field is left out, so that it is zero again after a load, and not the atom undefined. */
    if ((field->kind == ESI_FIELD_ANY || field->kind == ESI_FIELD_ATOM) && es_is_none(part_word(part, 0)))
        return ES_OK;
    if (field_element_kind(field) == ESI_FIELD_ANY && !field_owns_terms(field, part))
        return es_fail(ES_EINVAL,
                       "%s.%s is a term that the entity does not own: assign the result of es_keep()",
                       type->name, field->name);
    if (field->kind == ESI_FIELD_CHAR + ESI_FIELD_ARRAY && !memchr(part.bytes, '\0', field->size))
        return es_fail(ES_EINVAL, "the text in %s.%s has no NUL at its end", type->name, field->name);

    es_build(builder, name);
    if (field->type)
        return field_is_array(field) ? structs_write(builder, field, part)
                                     : struct_write(builder, field->type, part);
    es_build(builder, part.value);
    return ES_OK;
}

static es_err struct_write(es_builder *builder, const struct es_struct_descriptor *type, struct part whole)
{
    es_term name, value;
    es_build_map(builder);
    for (size_t i = 0; es_map_at(whole.previous, i, &name, &value); i++) {
        if (!field_find_stored(type, name)) {
            es_build(builder, name);
            es_build(builder, value);
        }
    }
    for (uint32_t i = 0; i < type->field_count; i++) {
        const es_err error = field_write(builder, type, i, whole);
        if (error != ES_OK)
            return error;
    }
    es_build_end(builder);
    return ES_OK;
}

static es_err row_write(const struct es_struct_descriptor *type, struct part state, int32_t version,
                        es_term *out)
{
    es_builder *builder = es_builder_new();
    const es_err error = struct_write(builder, type, state);
    if (error != ES_OK) {
        es_builder_free(builder);
        return error;
    }
    const es_term fields = es_builder_finish(builder);
    const es_term row = es_term_to_binary(ES_TUPLE(FORMAT, version, fields), 0);
    es_drop(fields);
    es_bin bytes = {0};
    const bool is_binary = es_get_bin(row, &bytes);
    esi_assert(is_binary);
    if (bytes.size > ESI_ROW_BYTES_MAX) {
        es_drop(row);
        return es_fail(ES_ELIMIT, "the state has %zu bytes, and a row at most %d: divide it among entities",
                       bytes.size, ESI_ROW_BYTES_MAX);
    }
    *out = row;
    return ES_OK;
}

es_err esi_row_encode(const struct es_struct_descriptor *type, const void *state, int32_t version,
                      es_bin previous, es_term *out)
{
    struct part whole = {state, esi_state_term(type, state), es_none()};
    es_term old = es_none();
    int32_t old_version;
    es_err error = previous.size ? row_parse(previous, &old, &old_version, &whole.previous) : ES_OK;
    if (error == ES_OK)
        error = row_write(type, whole, version, out);
    es_drop(old);
    es_drop(whole.value);
    return error;
}
