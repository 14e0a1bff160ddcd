/* struct_message.c - copies a struct message field by field into the layout of another version. Both
 * supported architectures are little-endian. */
#include "upgrade/convert/struct_message.h"

#include <stdatomic.h>
#include <string.h>
#include "base/log.h"

static bool is_signed(uint32_t kind)
{
    return kind == ESI_FIELD_I8 || kind == ESI_FIELD_I16 || kind == ESI_FIELD_I32 || kind == ESI_FIELD_I64;
}

static bool is_integer(uint32_t kind)
{
    return is_signed(kind) || kind == ESI_FIELD_U8 || kind == ESI_FIELD_U16 || kind == ESI_FIELD_U32 ||
           kind == ESI_FIELD_U64;
}

static __int128 integer_read(const struct es_struct_field *field, const uint8_t *at)
{
    __int128 value = is_signed(field->kind) && at[field->size - 1] >> 7 ? -1 : 0;
    memcpy(&value, at, field->size);
    return value;
}

static const char *struct_convert(const struct es_struct_descriptor *to_type, void *to,
                                  const struct es_struct_descriptor *from_type, const void *from);

/* Nested structs, one or an array. Only elements of zeros may be cut off. */
static bool nested_convert(const struct es_struct_field *to_field, uint8_t *to,
                           const struct es_struct_field *from_field, const uint8_t *from)
{
    size_t read = 0;
    for (size_t written = 0; written < to_field->size && read < from_field->size;
         written += to_field->type->size, read += from_field->type->size)
        if (struct_convert(to_field->type, to + written, from_field->type, from + read))
            return false;
    while (read < from_field->size && !from[read])
        read++;
    return read == from_field->size;
}

static bool field_convert(const struct es_struct_field *to_field, uint8_t *to,
                          const struct es_struct_field *from_field, const uint8_t *from)
{
    if (is_integer(to_field->kind) && is_integer(from_field->kind)) {
        __int128 value = integer_read(from_field, from);
        memcpy(to, &value, to_field->size);
        return integer_read(to_field, to) == value;
    }
    if (to_field->kind != from_field->kind)
        return false;
    if (to_field->type)
        return nested_convert(to_field, to, from_field, from);
    bool is_shorter_text =
        to_field->kind == ESI_FIELD_CHAR + ESI_FIELD_ARRAY && to_field->size < from_field->size;
    for (size_t i = to_field->size - is_shorter_text; i < from_field->size; i++)
        if (from[i]) /* only zeros may be cut off, and a text keeps one */
            return false;
    memcpy(to, from, to_field->size < from_field->size ? to_field->size : from_field->size);
    return true;
}

static void struct_log_refused(const struct es_struct_descriptor *to_type,
                               const struct es_struct_descriptor *from_type, const char *field)
{
    /* A message that stays in a mailbox is tried at each receive. relaxed: at worst the line is repeated. */
    static _Atomic uintptr_t logged;
    uintptr_t both = (uintptr_t)to_type * 3 + (uintptr_t)from_type;
    if (atomic_exchange_explicit(&logged, both, memory_order_relaxed) != both)
        esi_log(ESI_LOG_ERROR,
                "a message %s of another version does not match: its field %s has another type, or a value "
                "that does "
                "not fit. Give the changed struct a new name",
                to_type->name, field);
}

/* Returns the name of the first field that cannot be copied, or NULL. */
static const char *struct_convert(const struct es_struct_descriptor *to_type, void *to,
                                  const struct es_struct_descriptor *from_type, const void *from)
{
    for (uint32_t i = 0; i < to_type->field_count; i++)
        for (uint32_t k = 0; k < from_type->field_count; k++) {
            const struct es_struct_field *a = &to_type->fields[i], *b = &from_type->fields[k];
            if (strcmp(a->name, b->name) == 0 &&
                !field_convert(a, (uint8_t *)to + a->offset, b, (const uint8_t *)from + b->offset))
                return a->name;
        }
    return NULL;
}

bool esi_struct_message_convert(const struct es_struct_descriptor *to_type, void *to,
                                const struct es_struct_descriptor *from_type, const void *from)
{
    const char *refused = struct_convert(to_type, to, from_type, from);
    if (refused)
        struct_log_refused(to_type, from_type, refused);
    return !refused;
}
