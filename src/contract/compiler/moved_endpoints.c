/* contract/compiler/moved_endpoints.c - checks which endpoints may be arguments of messages.
 *
 * An endpoint whose owner receives next can be put into its own queue, if one of the messages that it can
 * receive has, directly or through other endpoints, an argument of its own type. An endpoint whose owner
 * sends next cannot: its queue is empty. So an endpoint type (contract, side, state) is safe if its owner
 * does not receive there, or if all that it can receive before it sends again is safe. Source: Bono and
 * Padovani 2011, who call the number of steps to a safe type the weight of a type. */
#include "contract/compiler/moved_endpoints.h"
#include <assert.h>

struct safety {
    const struct esi_contract **contracts;
    bool **is_safe[2]; /* of each contract: one for each state */
    unsigned count;
};

static void safety_add(struct safety *safety, const struct esi_contract *contract, struct esi_arena *arena)
{
    unsigned count[2] = {safety->count, safety->count};
    for (unsigned i = 0; i < safety->count; i++)
        if (safety->contracts[i] == contract)
            return;
    for (int side = 0; side < 2; side++)
        *ESI_ADD(arena, safety->is_safe[side], count[side]) =
            esi_arena_alloc(arena, contract->state_count + 1);
    *ESI_ADD(arena, safety->contracts, safety->count) = contract;
}

static unsigned safety_find(const struct safety *safety, const struct esi_contract *contract)
{
    unsigned i = 0;
    while (i < safety->count && safety->contracts[i] != contract)
        i++;
    assert(i < safety->count);
    return i;
}

static bool is_type_safe(const struct safety *safety, const struct esi_type *type)
{
    return type->kind != ESI_TYPE_ENDPOINT ||
           safety->is_safe[type->side][safety_find(safety, type->contract)][type->state_number];
}

/* `is_seen`: the states that the search has come to; NULL: no stream leads back to one. The number of states
 * limits the recursion. */
static bool is_state_safe(const struct safety *safety, unsigned number, int side, unsigned state,
                          bool *is_seen)
{
    if (is_seen)
        is_seen[state] = true;
    const struct esi_contract *contract = safety->contracts[number];
    const struct esi_side_state *view = &contract->sides[side][state];
    for (unsigned i = 0; i < view->step_count; i++) {
        const struct esi_side_step *step = &view->steps[i];
        const struct esi_message *message = contract->messages[step->message];
        if (step->is_sent || step->is_ignored)
            continue;
        if (step->next != ESI_END && !safety->is_safe[side][number][step->next] &&
            !(is_seen && (is_seen[step->next] || is_state_safe(safety, number, side, step->next, is_seen))))
            return false;
        for (unsigned j = 0; j < message->field_count; j++)
            if (!is_type_safe(safety, &message->fields[j].type))
                return false;
    }
    return true;
}

/* Collects the contracts that the arguments name, and those that these name. */
static void safety_collect(struct safety *safety, const struct esi_file *file, struct esi_arena *arena)
{
    for (unsigned i = 0; i < file->contract_count; i++)
        safety_add(safety, file->contracts[i], arena);
    for (unsigned i = 0; i < safety->count; i++)
        for (unsigned j = 0; j < safety->contracts[i]->message_count; j++) {
            const struct esi_message *message = safety->contracts[i]->messages[j];
            for (unsigned k = 0; k < message->field_count; k++)
                if (message->fields[k].type.kind == ESI_TYPE_ENDPOINT)
                    safety_add(safety, message->fields[k].type.contract, arena);
        }
}

void esi_check_moved_endpoints(const struct esi_file *file, struct esi_arena *arena,
                               struct esi_diagnostics *report)
{
    struct safety safety = {0};
    safety_collect(&safety, file, arena);
    for (bool is_new = true; is_new;) {
        is_new = false;
        for (unsigned i = 0; i < safety.count; i++)
            for (int side = 0; side < 2; side++)
                for (unsigned j = safety.contracts[i]->state_count; j-- > 0;)
                    if (!safety.is_safe[side][i][j] &&
                        is_state_safe(&safety, i, side, j,
                                      safety.contracts[i]->bound[side] ? (bool[ESI_STATES_MAX]){0} : NULL))
                        is_new = safety.is_safe[side][i][j] = true;
    }
    for (unsigned i = 0; i < file->contract_count; i++)
        for (unsigned j = 0; j < file->contracts[i]->message_count; j++) {
            const struct esi_message *message = file->contracts[i]->messages[j];
            for (unsigned k = 0; k < message->field_count && message->level == file->contracts[i]->level; k++)
                if (!is_type_safe(&safety, &message->fields[k].type))
                    esi_diagnose(report, &message->fields[k].type.state,
                                 "an endpoint that waits in '%s' could be sent into its own queue by '%s', "
                                 "and no process could close it: move it in a state in which its owner sends",
                                 message->fields[k].type.state.text, message->name.text);
        }
}
