/* compatible.c - compares two tables of a contract by their hashes, and by what the hashes leave out. */
#include "contract/runtime/compatible.h"

#include <string.h>

static bool struct_moves_a_name(const struct es_struct_descriptor *a, const struct es_struct_descriptor *b)
{
    for (uint32_t i = 0; i < a->field_count; i++)
        for (uint32_t k = 0; k < b->field_count; k++)
            if (i != k && strcmp(a->fields[i].name, b->fields[k].name) == 0)
                return true;
    return false;
}

/* As deep as types are nested: an array in a struct in an array. */
static bool fields_move_a_name(const struct es_contract_field *a, const struct es_contract_field *b,
                               uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t k = 0; k < count; k++)
            if (i != k && strcmp(a[i].name, b[k].name) == 0)
                return true;
        if (a[i].kind == ESI_FIELD_STRUCT && struct_moves_a_name(a[i].type, b[i].type))
            return true;
        if (a[i].kind > ESI_FIELD_ENUM) {
            const struct es_contract_type *x = a[i].type, *y = b[i].type;
            if (fields_move_a_name(x->fields, y->fields, a[i].kind == ESI_FIELD_RECORD ? x->count : 1))
                return true;
        }
    }
    return false;
}

bool esi_contract_moves_a_name(const struct es_contract *a, const struct es_contract *b, unsigned level_count)
{
    for (int i = 0; a != b && i < a->message_count && i < b->message_count; i++)
        if (a->messages[i].level < level_count &&
            fields_move_a_name(a->messages[i].fields, b->messages[i].fields, a->messages[i].field_count))
            return true;
    return false;
}

bool esi_contract_is_same(const struct es_contract *a, const struct es_contract *b)
{
    if (a->levels[a->level_count - 1].hash != b->levels[b->level_count - 1].hash)
        return false;
    for (int side = 0; side < 2; side++)
        if (a->state_count[side] != b->state_count[side] || a->room[side] != b->room[side] ||
            a->size[side] != b->size[side])
            return false;
    return !esi_contract_moves_a_name(a, b, a->level_count);
}

bool esi_contract_extends(const struct es_contract *derived, const struct es_contract *base)
{
    const unsigned count = base->level_count;
    return count <= derived->level_count && derived->levels[count - 1].hash == base->levels[count - 1].hash &&
           !esi_contract_moves_a_name(derived, base, count);
}
