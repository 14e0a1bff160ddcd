/* contract/compiler/check.c - checks the rules by which both sides always agree on the state.
 *
 * Sources: Fähndrich et al. 2006 (a cycle has a message in each direction); Villard, Lozes and Calcagno 2009
 * (deterministic, one direction a state). */
#include <assert.h>
#include <string.h>
#include "contract/compiler/check.h"
#include "contract/compiler/projection.h"

static const char *const sides[] = {"client", "server"};

struct checker {
    struct esi_contract *contract;
    struct esi_arena *arena;
    struct esi_diagnostics *report;
};

static const struct esi_message *message_of(const struct checker *c, const struct esi_step *step)
{
    return c->contract->messages[step->message];
}

static const char *state_name(const struct checker *c, uint16_t number)
{
    return number == ESI_END ? "end" : c->contract->states[number]->name.text;
}

/* ------------------------ one state */

static const struct esi_step *step_of(const struct esi_state *state, uint16_t message)
{
    for (unsigned i = 0; i < state->step_count; i++)
        if (state->steps[i].message == message)
            return &state->steps[i];
    return NULL;
}

static void check_is_deterministic(struct checker *c, const struct esi_state *state)
{
    for (unsigned i = 0; i < state->step_count; i++) {
        const struct esi_step *step = &state->steps[i], *first = step_of(state, step->message);
        if (first != step)
            esi_diagnose(c->report, &step->name, "'%s' already leads from state '%s' to '%s', in line %u",
                         step->name.text, state->name.text, first->next_name.text, esi_line_of(&first->name));
    }
}

/* The first step in which `side` sends, or NULL. */
static const struct esi_step *first_sent(const struct esi_state *state, int side)
{
    for (unsigned i = 0; i < state->step_count; i++)
        if (state->steps[i].sender == side)
            return &state->steps[i];
    return NULL;
}

static bool has_race(const struct esi_state *state, uint16_t a, uint16_t b)
{
    for (unsigned i = 0; i < state->race_count; i++) {
        const struct esi_race *race = &state->races[i];
        if ((race->winner == a && race->loser == b) || (race->winner == b && race->loser == a))
            return true;
    }
    return false;
}

enum { SUGGESTED_MAX = 16 }; /* race rules in one error */

/* Adds a rule in which `winner` wins for each pair that has none. False: the pairs are too many. */
static bool add_races(struct checker *c, struct esi_state *state, int winner)
{
    const unsigned before = state->race_count;
    for (unsigned i = 0; i < state->step_count; i++)
        for (unsigned j = 0; j < state->step_count; j++) {
            const struct esi_step *by[2] = {&state->steps[i], &state->steps[j]};
            if (by[0]->sender != ESI_SIDE_CLIENT || by[1]->sender != ESI_SIDE_SERVER ||
                has_race(state, by[0]->message, by[1]->message))
                continue;
            if (state->race_count - before == SUGGESTED_MAX)
                return false;
            *ESI_ADD(c->arena, state->races, state->race_count) =
                (struct esi_race){.both = {by[0]->name, by[1]->name},
                                  .senders = {ESI_SIDE_CLIENT, ESI_SIDE_SERVER},
                                  .winner_name = by[winner]->name,
                                  .loser_name = by[!winner]->name,
                                  .winner = by[winner]->message,
                                  .loser = by[!winner]->message};
        }
    return true;
}

/* Suggests only rules that it has tried. They stay in the state, so that those for later states fit them. */
static void report_crossing(struct checker *c, struct esi_state *state, const struct esi_step *in,
                            const struct esi_step *out)
{
    const unsigned before = state->race_count;
    const struct esi_word *where = in > out ? &in->name : &out->name;
    char rules[SUGGESTED_MAX * 5 * ESI_NAME_BYTES];
    size_t length = 0;
    for (int winner = 0; winner < 2 && state->race_count == before; winner++)
        if (!add_races(c, state, winner) || !esi_races_are_possible(c->contract))
            state->race_count = before;
    for (unsigned i = before; i < state->race_count; i++) {
        const struct esi_race *race = &state->races[i];
        length += (size_t)snprintf(rules + length, sizeof rules - length,
                                   " race %s? | %s! : %s wins -> drain %s;", race->both[0].text,
                                   race->both[1].text, race->winner_name.text, race->loser_name.text);
        assert(length < sizeof rules);
    }
    if (length)
        esi_diagnose(c->report, where,
                     "both sides may send in state '%s', so %s? and %s! can cross: let one side send, or add "
                     "the rule%s:%s",
                     state->name.text, in->name.text, out->name.text,
                     state->race_count - before > 1 ? "s" : "", rules);
    else
        esi_diagnose(
            c->report, where,
            "both sides may send in state '%s', so %s? and %s! can cross, and no simple race rule "
            "settles that. Let the client ask: declare a new 'in' message, and put it before each '!' "
            "step here, as in: Poll? -> %s! -> %s;",
            state->name.text, in->name.text, out->name.text, out->name.text, out->next_name.text);
}

/* Each pair of messages that can cross needs a rule. */
static void check_direction(struct checker *c, struct esi_state *state)
{
    for (unsigned i = 0; i < state->step_count; i++)
        for (unsigned j = 0; j < state->step_count; j++) {
            const struct esi_step *in = &state->steps[i], *out = &state->steps[j];
            if (in->sender != ESI_SIDE_CLIENT || out->sender != ESI_SIDE_SERVER ||
                has_race(state, in->message, out->message))
                continue;
            report_crossing(c, state, in, out);
            return;
        }
}

/* Marks the states that `side` reaches from `state` by sending: in is_reached[N][1] if the path has a step of
 * a stream, else in is_reached[N][0]. The recursion visits each state at most twice. */
static void mark_sent_paths(const struct esi_contract *contract, const struct esi_state *state, int side,
                            bool has_stream, bool is_reached[][2])
{
    for (unsigned i = 0; i < state->step_count; i++) {
        const struct esi_step *step = &state->steps[i];
        const bool streams = has_stream || step->bound;
        if (step->sender == side && step->next != ESI_END && !is_reached[step->next][streams]) {
            is_reached[step->next][streams] = true;
            mark_sent_paths(contract, contract->states[step->next], side, streams, is_reached);
        }
    }
}

/* Checks a state in which both sides send. In the cycle of a stream each race rule would break a rule of
 * projection.c, whose errors do not name the cause. */
static void check_mixed_state(struct checker *c, struct esi_state *state, unsigned number)
{
    for (int side = ESI_SIDE_CLIENT; side <= ESI_SIDE_SERVER; side++) {
        bool is_reached[ESI_STATES_MAX][2] = {0};
        mark_sent_paths(c->contract, state, side, false, is_reached);
        if (is_reached[number][1]) {
            const struct esi_word *name = &first_sent(state, !side)->name;
            esi_diagnose(
                c->report, name,
                "state '%s' is in the cycle of a stream, where only the %s may send and no race is allowed: "
                "let the %s close its end to stop the stream, or send '%s' in a second conversation",
                state->name.text, sides[side], sides[!side], name->text);
            return;
        }
    }
    check_direction(c, state);
}

static bool is_one_of(const struct esi_race *race, uint16_t message, const struct checker *c)
{
    const char *name = c->contract->messages[message]->name.text;
    return strcmp(race->both[0].text, name) == 0 || strcmp(race->both[1].text, name) == 0;
}

static void check_races(struct checker *c, const struct esi_state *state)
{
    for (unsigned i = 0; i < state->race_count; i++) {
        const struct esi_race *race = &state->races[i];
        if (race->senders[0] == race->senders[1])
            esi_diagnose(c->report, &race->both[1], "the %s sends both '%s' and '%s', so they cannot cross",
                         sides[race->senders[0]], race->both[0].text, race->both[1].text);
        else if (race->winner == race->loser || !is_one_of(race, race->winner, c) ||
                 !is_one_of(race, race->loser, c))
            esi_diagnose(c->report, &race->winner_name,
                         "of '%s' and '%s' one wins, and the other one is drained", race->both[0].text,
                         race->both[1].text);
        else if (!step_of(state, race->winner) || !step_of(state, race->loser))
            esi_diagnose(c->report, &race->both[step_of(state, race->winner) ? 1 : 0],
                         "'%s' and '%s' are not both possible in state '%s'", race->both[0].text,
                         race->both[1].text, state->name.text);
    }
}

static void check_timeout(struct checker *c, const struct esi_state *state, unsigned number)
{
    if (state->timeout.text && state->timeout_next != ESI_END && state->timeout_next != number)
        esi_diagnose(
            c->report, &state->timeout_name,
            "one side alone sees a timeout, and the other one would not know of '%s': a timeout leads "
            "to 'end', or back to '%s'",
            state->timeout_name.text, state->name.text);
}

/* A peer that does not know an optional message drops it, and stays in the state. So what can follow the
 * message must be possible there, too. */
static void check_optional(struct checker *c, const struct esi_state *state)
{
    for (unsigned i = 0; i < state->step_count; i++) {
        const struct esi_step *step = &state->steps[i];
        if (!message_of(c, step)->is_optional)
            continue;
        if (step->next == ESI_END) {
            esi_diagnose(c->report, &step->next_name,
                         "a peer that does not know the optional message '%s' would not see this end",
                         step->name.text);
            continue;
        }
        const struct esi_state *next = c->contract->states[step->next];
        for (unsigned j = 0; j < next->step_count; j++) {
            const struct esi_step *same = step_of(state, next->steps[j].message);
            if (!same || same->next != next->steps[j].next) {
                esi_diagnose(
                    c->report, &step->next_name,
                    "a peer that does not know the optional message '%s' stays in '%s', where '%s' does "
                    "not lead to '%s'",
                    step->name.text, state->name.text, next->steps[j].name.text,
                    state_name(c, next->steps[j].next));
                break;
            }
        }
    }
}

/* ------------------------ reachability */

/* Marks all states that can be reached. */
static void mark_reachable(const struct esi_contract *contract, bool *is_reached, struct esi_arena *arena)
{
    uint16_t *waiting = esi_arena_alloc(arena, contract->state_count * sizeof *waiting);
    unsigned count = 0;
    for (unsigned i = 0; i < contract->state_count; i++)
        if (i == 0 || contract->states[i]->is_start) {
            is_reached[i] = true;
            waiting[count++] = (uint16_t)i;
        }
    while (count) {
        const struct esi_state *state = contract->states[waiting[--count]];
        for (unsigned i = 0; i < state->step_count; i++) {
            uint16_t next = state->steps[i].next;
            if (next != ESI_END && !is_reached[next]) {
                is_reached[next] = true;
                waiting[count++] = next;
            }
        }
    }
}

static void check_is_reached(struct checker *c)
{
    const struct esi_contract *contract = c->contract;
    bool *is_reached = esi_arena_alloc(c->arena, contract->state_count);
    for (unsigned i = 0; contract->base && i < contract->base->state_count; i++)
        contract->states[i]->is_start |= contract->base->states[i]->is_start;
    mark_reachable(contract, is_reached, c->arena);
    for (unsigned i = 0; i < contract->state_count; i++)
        contract->states[i]->is_start |= contract->states[i]->is_moved && !is_reached[i];
    mark_reachable(contract, is_reached, c->arena);
    for (unsigned i = 0; i < contract->state_count; i++)
        if (!is_reached[i] && contract->states[i]->step_count)
            esi_diagnose(
                c->report, &contract->states[i]->name,
                "no way leads from the first state, '%s', to '%s': add one, or write: start state %s",
                contract->states[0]->name.text, contract->states[i]->name.text,
                contract->states[i]->name.text);
}

static bool may_end(const struct esi_contract *contract, unsigned number, const bool *can_end)
{
    const struct esi_state *state = contract->states[number];
    if (state->is_forever || (state->timeout.text && state->timeout_next == ESI_END))
        return true;
    for (unsigned i = 0; i < state->step_count; i++)
        if (state->steps[i].next == ESI_END || can_end[state->steps[i].next])
            return true;
    return false;
}

static void check_can_end(struct checker *c)
{
    const struct esi_contract *contract = c->contract;
    bool *can_end = esi_arena_alloc(c->arena, contract->state_count);
    for (bool is_new = true; is_new;) {
        is_new = false;
        for (unsigned i = contract->state_count; i-- > 0;)
            if (!can_end[i] && may_end(contract, i, can_end))
                is_new = can_end[i] = true;
    }
    for (unsigned i = 0; i < contract->state_count && !contract->is_forever; i++)
        if (!can_end[i]) { /* later states would repeat this error */
            const struct esi_state *state = contract->states[i];
            esi_diagnose(c->report, &state->name,
                         "no way leads from state '%s' to an end: add one, or write: forever state %s",
                         state->name.text, state->name.text);
            return;
        }
}

/* ------------------------ bounded queues */

enum { NEW, ON_PATH, DONE };

/* Returns how many messages a peer that knows only the base can send to `side` without waiting. */
static uint32_t base_capacity(const struct checker *c, int side)
{
    return c->contract->base ? c->contract->base->capacity[side] : 0;
}

/* All messages to one side wait in one queue, which has one bound. */
static void check_bounds(struct checker *c, const struct esi_state *state)
{
    for (unsigned i = 0; i < state->step_count; i++) {
        const struct esi_step *step = &state->steps[i];
        const int to = !step->sender;
        uint32_t *bound = &c->contract->bound[to];
        if (!step->bound)
            continue;
        if (*bound && *bound != step->bound)
            esi_diagnose(c->report, &step->name,
                         "all streams to the %s share one queue, and so one bound: write stream %u",
                         sides[to], (unsigned)*bound);
        else if (step->bound < base_capacity(c, to))
            esi_diagnose(c->report, &step->name,
                         "more messages to the %s can wait in '%s' already: write at least stream %u",
                         sides[to], c->contract->base_name.text, (unsigned)base_capacity(c, to));
        else
            *bound = step->bound;
    }
}

/* `step` closes a cycle of states that are ON_PATH. No race is possible in a stream. */
static void report_cycle(struct checker *c, const struct esi_step *step, const unsigned char *mark)
{
    const int side = step->sender;
    char stream[4 * ESI_NAME_BYTES];
    uint32_t bound = c->contract->bound[!side];
    if (!bound)
        bound = base_capacity(c, !side) > 64 ? base_capacity(c, !side) : 64;
    snprintf(stream, sizeof stream, ", or give a bound at which the %s waits: %s%c -> %s stream %u;",
             sides[side], step->name.text, "?!"[side], step -> next_name.text, (unsigned)bound);
    for (unsigned i = 0; i < c->contract->state_count; i++)
        if (mark[i] == ON_PATH && c->contract->states[i]->race_count)
            stream[0] = '\0';
    esi_diagnose(c->report, &step->name,
                 "the %s can send '%s' again and again while the %s sends nothing, so no capacity is enough "
                 "for the messages that wait: let the %s reply on the way back to '%s'%s",
                 sides[side], step->name.text, sides[!side], sides[!side], step->next_name.text, stream);
}

/* Searches for a cycle in which `side` alone sends, and that has no stream. The number of states limits the
 * recursion. */
static bool find_cycle(struct checker *c, unsigned number, int side, unsigned char *mark)
{
    const struct esi_state *state = c->contract->states[number];
    mark[number] = ON_PATH;
    for (unsigned i = 0; i < state->step_count; i++) {
        const struct esi_step *step = &state->steps[i];
        if (step->sender != side || step->bound || step->next == ESI_END || mark[step->next] == DONE)
            continue;
        if (mark[step->next] == ON_PATH) {
            report_cycle(c, step, mark);
            return true;
        }
        if (find_cycle(c, step->next, side, mark))
            return true;
    }
    mark[number] = DONE;
    return false;
}

static void check_cycles(struct checker *c)
{
    for (int side = ESI_SIDE_CLIENT; side <= ESI_SIDE_SERVER; side++) {
        unsigned char *mark = esi_arena_alloc(c->arena, c->contract->state_count);
        for (unsigned i = 0; i < c->contract->state_count; i++)
            if (mark[i] == NEW && find_cycle(c, i, side, mark))
                break;
    }
}

void esi_check_contract(struct esi_contract *contract, struct esi_arena *arena,
                        struct esi_diagnostics *report)
{
    assert(contract->is_resolved);
    assert(contract->state_count > 0);
    assert(contract->state_count <= ESI_STATES_MAX);
    struct checker c = {.contract = contract, .arena = arena, .report = report};
    unsigned errors = report->errors;
    if (contract->base)
        memcpy(contract->bound, contract->base->bound, sizeof contract->bound);
    for (unsigned i = 0; i < contract->state_count && report->errors <= ESI_ERRORS_MAX; i++) {
        struct esi_state *state = contract->states[i];
        check_is_deterministic(&c, state);
        if (first_sent(state, ESI_SIDE_CLIENT) && first_sent(state, ESI_SIDE_SERVER))
            check_mixed_state(&c, state, i);
        if (state->step_count == 0)
            esi_diagnose(report, &state->name, "state '%s' has no message: write 'end' instead of it",
                         state->name.text);
        check_races(&c, state);
        check_timeout(&c, state, i);
        check_bounds(&c, state);
    }
    check_is_reached(&c);
    if (report->errors == errors) {
        check_can_end(&c);
        check_cycles(&c);
        for (unsigned i = 0; i < contract->state_count; i++)
            check_optional(&c, contract->states[i]);
    }
}
