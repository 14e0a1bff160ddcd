/* compatible.c - compares two tables of a contract by their hashes, and by what the hashes leave out. */
#include "chan/compatible.h"

#include <string.h>

static bool struct_moves_a_name(const struct es_struct_descriptor *a, const struct es_struct_descriptor *b)
{
    for (uint32_t i = 0; i < a->field_count; i++)
        for (uint32_t k = 0; k < b->field_count; k++)
            if (i != k && strcmp(a->fields[i].name, b->fields[k].name) == 0)
                return true;
    return false;
}

static bool message_moves_a_name(const struct es_contract_message *a, const struct es_contract_message *b)
{
    for (int i = 0; i < a->field_count; i++)
        for (int k = 0; k < b->field_count; k++) {
            const struct es_contract_field *x = &a->fields[i], *y = &b->fields[k];
            if (i != k && strcmp(x->name, y->name) == 0)
                return true;
            if (i == k && x->kind == ESI_FIELD_STRUCT && struct_moves_a_name(x->type, y->type))
                return true;
        }
    return false;
}

bool esi_contract_moves_a_name(const struct es_contract *a, const struct es_contract *b, unsigned level_count)
{
    for (int i = 0; a != b && i < a->message_count && i < b->message_count; i++)
        if (a->messages[i].level < level_count && message_moves_a_name(&a->messages[i], &b->messages[i]))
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
