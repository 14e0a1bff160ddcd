/* contract/compiler/derived.c - finds where an endpoint of a contract can stand for one of its base.
 *
 * Code that knows only the base takes only the steps of the base. It must never get a message or a timeout
 * for which it has no handler. This is the rule of occam's EXTENDS: a sender may know fewer messages, a
 * receiver may not. */
#include "contract/compiler/derived.h"
#include <assert.h>

static bool state_fits_base(const struct esi_contract *contract, int side, unsigned state)
{
    const struct esi_side_state *view = &contract->sides[side][state],
                                *base = &contract->base->sides[side][state];
    for (unsigned i = 0; i < view->step_count; i++) {
        const struct esi_side_step *step = &view->steps[i];
        if (!esi_side_step_of(base, step->message)) {
            if (!step->is_sent && !step->is_ignored)
                return false;
        } else if (step->next != ESI_END && !contract->sides[side][step->next].fits_base) {
            return false;
        }
    }
    return !view->has_timeout || base->has_timeout;
}

static void mark_states(const struct esi_contract *contract, int side)
{
    assert(contract->sides[side]);
    assert(contract->base->state_count <= contract->state_count);
    struct esi_side_state *states = contract->sides[side];
    for (unsigned i = 0; i < contract->base->state_count; i++)
        states[i].fits_base = true;
    for (bool is_new = true; is_new;) {
        is_new = false;
        for (unsigned i = contract->base->state_count; i-- > 0;)
            if (states[i].fits_base && !state_fits_base(contract, side, i)) {
                states[i].fits_base = false;
                is_new = true;
            }
    }
}

/* Adds the contracts of `file` that fit. A base stands before what extends it. */
static void add_derived(struct esi_type *type, const struct esi_file *file, struct esi_arena *arena)
{
    for (unsigned i = 0; i < file->contract_count; i++) {
        const struct esi_contract *contract = file->contracts[i];
        bool extends = contract->base == type->contract, is_known = false;
        for (unsigned j = 0; j < type->derived_count; j++) {
            extends |= contract->base == type->derived[j];
            is_known |= contract == type->derived[j];
        }
        if (extends && !is_known && contract->sides[type->side][type->state_number].fits_base)
            *ESI_ADD(arena, type->derived, type->derived_count) = contract;
    }
}

static void find_in_message(struct esi_message *message, const struct esi_file *file, struct esi_arena *arena)
{
    for (unsigned i = 0; i < message->field_count; i++) {
        struct esi_type *type = &message->fields[i].type;
        for (unsigned j = 0; type->kind == ESI_TYPE_ENDPOINT && j <= file->import_count; j++)
            add_derived(type, j < file->import_count ? file->imports[j].file : file, arena);
    }
}

void esi_find_derived(struct esi_file *file, struct esi_arena *arena)
{
    for (unsigned i = 0; i < file->contract_count; i++)
        for (int side = 0; side < 2 && file->contracts[i]->base && !file->contracts[i]->is_interface; side++)
            mark_states(file->contracts[i], side);
    for (unsigned i = 0; i < file->contract_count; i++)
        for (unsigned j = 0; j < file->contracts[i]->message_count; j++)
            if (file->contracts[i]->messages[j]->level == file->contracts[i]->level)
                find_in_message(file->contracts[i]->messages[j], file, arena);
}
