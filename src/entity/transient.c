/* transient.c - clears, compares and converts a state without regard to its transient fields. */
#include "entity/transient.h"

#include <string.h>
#include <engset/behaviour.h>
#include <engset/memory.h>
#include "term/struct.h"

static bool type_has_transient(const struct es_struct_descriptor *type)
{
    for (uint32_t i = 0; i < type->field_count; i++) {
        const struct es_struct_field *field = &type->fields[i];
        if (field->is_transient || (field->type && type_has_transient(field->type)))
            return true;
    }
    return false;
}

static bool field_is_partly_stored(const struct es_struct_field *field)
{
    return !field->is_transient && field->type && type_has_transient(field->type);
}

void esi_transient_clear(const struct es_struct_descriptor *type, void *object)
{
    for (uint32_t i = 0; i < type->field_count; i++) {
        const struct es_struct_field *field = &type->fields[i];
        char *bytes = (char *)object + field->offset;
        if (field->is_transient) {
            memset(bytes, 0, field->size);
        } else if (field_is_partly_stored(field)) {
            for (size_t offset = 0; offset < field->size; offset += field->type->size)
                esi_transient_clear(field->type, bytes + offset);
        }
    }
}

static bool field_is_rest_equal(const struct es_struct_field *field, const char *a, const char *b)
{
    if (!field_is_partly_stored(field))
        return field->is_transient || memcmp(a, b, field->size) == 0;
    for (size_t offset = 0; offset < field->size; offset += field->type->size) {
        if (!esi_transient_is_rest_equal(field->type, a + offset, b + offset))
            return false;
    }
    return true;
}

bool esi_transient_is_rest_equal(const struct es_struct_descriptor *type, const void *a, const void *b)
{
    for (uint32_t i = 0; i < type->field_count; i++) {
        const struct es_struct_field *field = &type->fields[i];
        if (!field_is_rest_equal(field, (const char *)a + field->offset, (const char *)b + field->offset))
            return false;
    }
    return true;
}

/* The terms of a cache may be large, so they are not copied into the tuple. */
es_term esi_transient_omit(const struct es_struct_descriptor *type, const void *state)
{
    if (!type_has_transient(type))
        return esi_state_term(type, state);
    void *copy = memcpy(es_alloc(type->size), state, type->size);
    esi_transient_clear(type, copy);
    const es_term tuple = esi_state_term(type, copy);
    es_free(copy);
    return tuple;
}

bool esi_transient_is_same_type(const struct es_struct_descriptor *a, const struct es_struct_descriptor *b)
{
    if (!esi_struct_is_same(a, b))
        return false;
    for (uint32_t i = 0; i < a->field_count; i++) {
        const struct es_struct_field *x = &a->fields[i], *y = &b->fields[i];
        if (x->is_transient != y->is_transient)
            return false;
        if (x->type && !esi_transient_is_same_type(x->type, y->type))
            return false;
    }
    return true;
}
