/* contract/compiler/moved_endpoints.c - which endpoints may be arguments of messages.
 *
 * An endpoint whose owner receives next can be put into its own queue, if one of the messages that it can
 * receive has, directly or through other endpoints, an argument of its own type. An endpoint whose owner sends
 * next cannot: its queue is empty. So a place (contract, side, state) is safe if its owner does not receive
 * there, or if all that it can receive before it sends again is safe. Source: Bono and Padovani 2011, who
 * call the number of steps to a safe place the weight of a type. */
#include "contract/compiler/moved_endpoints.h"

struct places {
    const struct esi_contract **contracts;
    bool **is_safe[2]; /* of each contract: one for each state */
    unsigned count;
};

static void places_add(struct places *places, const struct esi_contract *contract, struct esi_memory *memory)
{
    unsigned count[2] = {places->count, places->count};
    for (unsigned i = 0; i < places->count; i++)
        if (places->contracts[i] == contract)
            return;
    for (int side = 0; side < 2; side++)
        *ESI_ADD(memory, places->is_safe[side], count[side]) =
            esi_memory_get(memory, contract->state_count + 1);
    *ESI_ADD(memory, places->contracts, places->count) = contract;
}

static unsigned places_find(const struct places *places, const struct esi_contract *contract)
{
    unsigned i = 0;
    while (places->contracts[i] != contract)
        i++;
    return i;
}

static bool is_type_safe(const struct places *places, const struct esi_type *type)
{
    return type->kind != ESI_TYPE_ENDPOINT ||
           places->is_safe[type->side][places_find(places, type->contract)][type->state_number];
}

/* `is_seen`: the states that the search has come to; NULL: no stream leads back to one. As deep as there are
 * states. */
static bool is_place_safe(const struct places *places, unsigned number, int side, unsigned state,
                          bool *is_seen)
{
    if (is_seen)
        is_seen[state] = true;
    const struct esi_contract *contract = places->contracts[number];
    const struct esi_side_state *seen = &contract->sides[side][state];
    for (unsigned i = 0; i < seen->step_count; i++) {
        const struct esi_side_step *step = &seen->steps[i];
        const struct esi_message *message = contract->messages[step->message];
        if (step->is_sent || step->is_ignored)
            continue;
        if (step->next != ESI_END && !places->is_safe[side][number][step->next] &&
            !(is_seen && (is_seen[step->next] || is_place_safe(places, number, side, step->next, is_seen))))
            return false;
        for (unsigned j = 0; j < message->field_count; j++)
            if (!is_type_safe(places, &message->fields[j].type))
                return false;
    }
    return true;
}

/* Collects the contracts that the arguments name, and those that these name. */
static void places_collect(struct places *places, const struct esi_file *file, struct esi_memory *memory)
{
    for (unsigned i = 0; i < file->contract_count; i++)
        places_add(places, file->contracts[i], memory);
    for (unsigned i = 0; i < places->count; i++)
        for (unsigned j = 0; j < places->contracts[i]->message_count; j++) {
            const struct esi_message *message = places->contracts[i]->messages[j];
            for (unsigned k = 0; k < message->field_count; k++)
                if (message->fields[k].type.kind == ESI_TYPE_ENDPOINT)
                    places_add(places, message->fields[k].type.contract, memory);
        }
}

void esi_check_travel(const struct esi_file *file, struct esi_memory *memory, struct esi_report *report)
{
    struct places places = {0};
    places_collect(&places, file, memory);
    for (bool is_new = true; is_new;) {
        is_new = false;
        for (unsigned i = 0; i < places.count; i++)
            for (int side = 0; side < 2; side++)
                for (unsigned j = places.contracts[i]->state_count; j-- > 0;)
                    if (!places.is_safe[side][i][j] &&
                        is_place_safe(&places, i, side, j,
                                      places.contracts[i]->bound[side] ? (bool[ESI_STATES_MOST]){0} : NULL))
                        is_new = places.is_safe[side][i][j] = true;
    }
    for (unsigned i = 0; i < file->contract_count; i++)
        for (unsigned j = 0; j < file->contracts[i]->message_count; j++) {
            const struct esi_message *message = file->contracts[i]->messages[j];
            for (unsigned k = 0; k < message->field_count && message->level == file->contracts[i]->level; k++)
                if (!is_type_safe(&places, &message->fields[k].type))
                    esi_report(report, &message->fields[k].type.state,
                               "an endpoint that waits in '%s' could be sent into its own queue by '%s', and "
                               "nobody could close it: let it travel in a state in which its owner sends",
                               message->fields[k].type.state.text, message->name.text);
        }
}
