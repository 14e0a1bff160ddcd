/* range.c - ends a sender whose argument is outside the range that its contract gives, and logs which one. */
#include "contract/runtime/range.h"

#include <engset/logger.h>
#include <string.h>
#include "contract/runtime/conversation.h"

uint32_t esi_range_number(const struct es_contract_field *field, const void *at)
{
    uint32_t number = ((const struct es_contract_type *)field->type)->count;
    if (field->kind == ESI_FIELD_ENUM || field->kind == ESI_FIELD_BOUNDED)
        memcpy(&number, at, sizeof number);
    return number;
}

struct es_contract_field esi_range_part(const struct es_contract_field *field, uint32_t index)
{
    const struct es_contract_type *type = field->type;
    if (field->kind == ESI_FIELD_RECORD)
        return type->fields[index];
    struct es_contract_field element = type->fields[0];
    element.offset += index * element.size;
    return element;
}

void esi_contract_too_long(const char *argument, size_t length, size_t size_bytes)
{
    es_log(ES_LOG_ERROR,
           "%s: the string has %zu bytes, but a string[%zu] holds %zu. Shorten it, or declare a longer one",
           argument, length, size_bytes, size_bytes - 1);
    esi_conversation_badarg();
}

/* As deep as types are nested. */
static void range_check(const char *contract, const char *message, const struct es_contract_field *field,
                        const char *object)
{
    const char *at = object + field->offset, *what = "length";
    uint32_t number, max;
    if (field->kind == ESI_FIELD_CHAR + ESI_FIELD_ARRAY) {
        number = (uint32_t)strnlen(at, field->size);
        max = field->size - 1;
    } else if (field->kind >= ESI_FIELD_ENUM) {
        number = esi_range_number(field, at);
        max = ((const struct es_contract_type *)field->type)->count - (field->kind == ESI_FIELD_ENUM);
        what = field->kind == ESI_FIELD_ENUM ? "value" : "count";
    } else {
        return;
    }
    if (number > max) {
        es_log(ES_LOG_ERROR, "%s: '%s' of %s has the %s %u, but the contract allows at most %u", contract,
               field->name, message, what, number, max);
        esi_conversation_badarg();
    }
    for (uint32_t i = 0; field->kind > ESI_FIELD_ENUM && i < number; i++) {
        const struct es_contract_field part = esi_range_part(field, i);
        range_check(contract, message, &part, at);
    }
}

void esi_contract_check_ranges(const struct es_contract *contract, unsigned number, const void *message)
{
    const struct es_contract_message *type = &contract->messages[number];
    for (int i = 0; i < type->field_count; i++)
        range_check(contract->name, type->name, &type->fields[i],
                    (const char *)message + ESI_CONTRACT_FIELDS_AT);
}
