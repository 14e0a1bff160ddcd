/* contract/compiler/hash.c - computes the hash by which two programs compare their contracts. */
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include "base/fnv.h"
#include "contract/compiler/hash.h"

static void __attribute__((format(printf, 2, 3))) hash_add(uint64_t *hash, const char *format, ...)
{
    char text[8 * ESI_NAME_BYTES];
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    assert((size_t)length < sizeof text);
    *hash = esi_fnv_add(*hash, text, (size_t)length);
}

uint64_t esi_hash_enum(const struct esi_enum *enumeration)
{
    uint64_t hash = ESI_FNV_OF_NOTHING;
    for (unsigned i = 0; i < enumeration->value_count; i++)
        hash_add(&hash, "%s,", enumeration->values[i].text);
    return hash;
}

static void hash_type(uint64_t *hash, const struct esi_type *type)
{
    hash_add(hash, "%d %s %u,", (int)type->kind, type->name.text, (unsigned)type->count);
    if (type->kind == ESI_TYPE_ENUM)
        hash_add(hash, "%" PRIx64 ",", type->enumeration->hash);
    if (type->kind == ESI_TYPE_BOUNDED) {
        hash_add(hash, "..%u,", (unsigned)type->bound);
        hash_type(hash, type->element);
    }
    if (type->kind == ESI_TYPE_ENDPOINT)
        hash_add(hash, "%d %s,", type->side, type->state.text);
    for (unsigned i = 0; type->kind == ESI_TYPE_RECORD && i < type->record->field_count; i++) {
        const struct esi_type *inner = &type->record->fields[i].type;
        hash_add(hash, "%s %u,", inner->name.text, (unsigned)inner->count);
        if (esi_has_range(inner))
            hash_type(hash, inner);
    }
}

uint64_t esi_hash_contract(const struct esi_contract *contract)
{
    uint64_t hash = ESI_FNV_OF_NOTHING;
    hash_add(&hash, "%s %u;", contract->name.text, (unsigned)contract->version);
    if (contract->base)
        hash_add(&hash, "%" PRIx64 ";", contract->base->hash);
    for (unsigned i = 0; i < contract->message_count; i++) {
        const struct esi_message *message = contract->messages[i];
        hash_add(&hash, "%s %d %d:", message->name.text, message->sender, message->is_optional);
        for (unsigned j = 0; j < message->field_count; j++)
            hash_type(&hash, &message->fields[j].type);
    }
    for (unsigned i = 0; i < contract->state_count; i++) {
        const struct esi_state *state = contract->states[i];
        hash_add(&hash, "%s:", state->name.text);
        for (unsigned j = 0; j < state->step_count; j++)
            hash_add(&hash, "%u %u,", state->steps[j].message, state->steps[j].next);
        for (unsigned j = 0; j < state->race_count; j++)
            hash_add(&hash, "%u|%u,", state->races[j].winner, state->races[j].loser);
    }
    if (contract->bound[0] || contract->bound[1])
        hash_add(&hash, "stream %u %u;", (unsigned)contract->bound[0], (unsigned)contract->bound[1]);
    return hash;
}
