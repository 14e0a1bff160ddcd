/* contract/compiler/projection.c - projects a contract onto its two sides, and sizes their queues.
 *
 * Without a race both sides have the same steps, and what one sends the other one receives. In a race
 *
 *     state Running { Cancel? -> Stopping; Done! -> Ready; race Cancel? | Done! : Cancel wins -> drain Done; }
 *
 * the server can be in Ready already when Cancel comes, and the client in Stopping when Done comes. Then
 *
 *   - the loser's side (the server) accepts the winner (Cancel) also in the state to which the loser has led
 *     it (Ready), and goes to where the winner leads (Stopping);
 *   - the winner's side ignores the loser until it has received something else.
 *
 * Both are steps that one side alone has. They need no states of their own, so a program has one handler for
 * a late Cancel, in Ready. It must be clear what each message means. Therefore
 *
 *   R1  in the loser's next state its sender only receives: it would not know what to send;
 *   R2  the winner is not possible there otherwise, or leads to the same state;
 *   R3  the loser is not possible where it is ignored;
 *   R4  the loser ends the conversation only if the winner does so, too. */
#include "contract/compiler/explore.h"
#include <assert.h>
#include "contract/compiler/projection.h"

static const char *const side_names[] = {"client", "server"};

struct projection {
    struct esi_contract *contract;
    struct esi_arena *arena;
    struct esi_diagnostics *report;
};

struct esi_side_step *esi_side_step_of(const struct esi_side_state *state, unsigned message)
{
    for (unsigned i = 0; i < state->step_count; i++)
        if (state->steps[i].message == message)
            return &state->steps[i];
    return NULL;
}

static void make_steps(struct projection *m, int side)
{
    assert(m->contract->is_resolved);
    struct esi_contract *contract = m->contract;
    contract->sides[side] = esi_arena_alloc(m->arena, contract->state_count * sizeof *contract->sides[side]);
    for (unsigned i = 0; i < contract->state_count; i++) {
        const struct esi_state *state = contract->states[i];
        struct esi_side_state *view = &contract->sides[side][i];
        for (unsigned j = 0; j < state->step_count; j++) {
            struct esi_side_step *step = ESI_ADD(m->arena, view->steps, view->step_count);
            step->message = state->steps[j].message;
            step->next = state->steps[j].next;
            step->is_sent = state->steps[j].sender == side;
            view->may_send |= step->is_sent;
            view->may_receive |= !step->is_sent;
        }
    }
}

/* The side that waits in a state sees its timeout; the server, if both do. */
static void assign_timeouts(struct esi_contract *contract)
{
    for (unsigned i = 0; i < contract->state_count; i++) {
        int side = contract->sides[ESI_SIDE_SERVER][i].may_receive ? ESI_SIDE_SERVER : ESI_SIDE_CLIENT;
        contract->sides[side][i].has_timeout = contract->states[i]->timeout.text != NULL;
    }
}

static const char *message_name(const struct projection *m, uint16_t number)
{
    return m->contract->messages[number]->name.text;
}

static const char *name_of_state(const struct projection *m, uint16_t number)
{
    return number == ESI_END ? "end" : m->contract->states[number]->name.text;
}

static void add_late_step(struct projection *m, int side, uint16_t state, struct esi_side_step step)
{
    assert(!step.is_sent);
    assert(!esi_side_step_of(&m->contract->sides[side][state], step.message));
    struct esi_side_state *view = &m->contract->sides[side][state];
    *ESI_ADD(m->arena, view->steps, view->step_count) = step;
    view->may_receive = true;
}

/* Lets the side that has sent the loser accept a late winner. Returns false after an error. */
static bool accept_winner(struct projection *m, const struct esi_race *race, uint16_t won, uint16_t lost)
{
    int side = m->contract->messages[race->loser]->sender;
    if (lost == ESI_END) {
        if (won == ESI_END)
            return true;
        esi_diagnose(m->report, &race->loser_name, /* R4 */
                     "'%s' ends the conversation, so the %s could not continue to '%s' when '%s' wins",
                     message_name(m, race->loser), side_names[side], name_of_state(m, won),
                     message_name(m, race->winner));
        return false;
    }
    struct esi_side_state *view = &m->contract->sides[side][lost];
    struct esi_side_step *same = esi_side_step_of(view, race->winner);
    if (view->may_send) {
        esi_diagnose(
            m->report, &race->loser_name, /* R1 */
            "'%s' leads to '%s', where the %s sends again before it can know that '%s' has won: let it "
            "wait there",
            message_name(m, race->loser), name_of_state(m, lost), side_names[side],
            message_name(m, race->winner));
        return false;
    }
    if (!same) {
        add_late_step(m, side, lost, (struct esi_side_step){race->winner, won, .is_late = true});
        return true;
    }
    if (!same->is_ignored && same->next == won) {
        same->is_late = true;
        return true;
    }
    esi_diagnose(m->report, &race->winner_name, /* R2 */
                 "a late '%s' comes in '%s', where it means something else: there it does not lead to '%s'",
                 message_name(m, race->winner), name_of_state(m, lost), name_of_state(m, won));
    return false;
}

/* The side that has sent the winner ignores the loser in `state`, and in all states to which it gets by
 * sending. */
static bool ignore_loser(struct projection *m, const struct esi_race *race, uint16_t state, bool *is_done)
{
    int side = m->contract->messages[race->winner]->sender;
    if (state == ESI_END || is_done[state])
        return true;
    struct esi_side_state *view = &m->contract->sides[side][state];
    const struct esi_side_step *same = esi_side_step_of(view, race->loser);
    is_done[state] = true;
    if (same && !same->is_ignored) {
        esi_diagnose(
            m->report, &race->loser_name, /* R3 */
            "a late '%s' can come in '%s', where it cannot be told from a new one: use another message",
            message_name(m, race->loser), name_of_state(m, state));
        return false;
    }
    if (!same && view->may_receive)
        add_late_step(m, side, state, (struct esi_side_step){race->loser, state, .is_ignored = true});
    for (unsigned i = 0; i < view->step_count; i++)
        if (view->steps[i].is_sent && !ignore_loser(m, race, view->steps[i].next, is_done))
            return false;
    return true;
}

static void make_race(struct projection *m, const struct esi_state *state, const struct esi_race *race)
{
    uint16_t won = ESI_END, lost = ESI_END;
    bool *is_done = esi_arena_alloc(m->arena, m->contract->state_count);
    for (unsigned i = 0; i < state->step_count; i++)
        if (state->steps[i].message == race->winner)
            won = state->steps[i].next;
        else if (state->steps[i].message == race->loser)
            lost = state->steps[i].next;
    if (accept_winner(m, race, won, lost))
        (void)ignore_loser(m, race, won, is_done);
}

bool esi_races_are_possible(const struct esi_contract *contract)
{
    enum { SILENT = ESI_ERRORS_MAX + 1 }; /* past the limit, errors are counted but not printed */
    struct esi_contract copy = *contract;
    struct esi_arena arena = {0};
    struct esi_diagnostics report = {.errors = SILENT};
    struct projection m = {.contract = &copy, .arena = &arena, .report = &report};
    make_steps(&m, ESI_SIDE_CLIENT);
    make_steps(&m, ESI_SIDE_SERVER);
    for (unsigned i = 0; i < copy.state_count; i++)
        for (unsigned j = 0; j < copy.states[i]->race_count && report.errors == SILENT; j++) {
            const struct esi_race *race = &copy.states[i]->races[j];
            if (race->senders[0] != race->senders[1]) /* else check.c reports it */
                make_race(&m, copy.states[i], race);
        }
    esi_arena_free(&arena);
    return report.errors == SILENT;
}

/* ------------------------ capacity */

/* How many messages `side` can send from here before it receives an answer. It has no stream, and so no cycle
 * of its own (check.c). So the number of states limits the recursion. `known` caches the result for each
 * state, plus 1. */
static uint32_t longest_run(const struct esi_contract *contract, int side, uint16_t state, uint32_t *known)
{
    assert(!contract->bound[!side]);
    uint32_t longest = 0;
    if (state == ESI_END)
        return 0;
    if (known[state])
        return known[state] - 1;
    for (unsigned i = 0; i < contract->sides[side][state].step_count; i++) {
        const struct esi_side_step *step = &contract->sides[side][state].steps[i];
        uint32_t run = step->is_sent ? 1 + longest_run(contract, side, step->next, known) : 0;
        longest = run > longest ? run : longest;
    }
    known[state] = longest + 1;
    return longest;
}

/* Without a race, all messages that a side sends in a row can wait at once. */
static uint32_t capacity_without_race(struct projection *m, int sender)
{
    if (m->contract->bound[!sender])
        return m->contract->bound[!sender];
    uint32_t *known = esi_arena_alloc(m->arena, m->contract->state_count * sizeof *known), max = 0;
    for (uint16_t i = 0; i < m->contract->state_count; i++) {
        uint32_t run = longest_run(m->contract, sender, i, known);
        max = run > max ? run : max;
    }
    return max;
}

/* With races, each interleaving is explored. That also proves that R1 to R4 are enough. */
static void explore_races(struct projection *m, const struct esi_race *race)
{
    struct esi_exploration exploration = esi_explore_contract(m->contract, m->arena);
    m->contract->is_explored = true;
    m->contract->capacity[ESI_SIDE_CLIENT] = exploration.capacity[ESI_SIDE_CLIENT];
    m->contract->capacity[ESI_SIDE_SERVER] = exploration.capacity[ESI_SIDE_SERVER];
    if (exploration.fault == ESI_EXPLORE_UNKNOWN)
        esi_diagnose(m->report, &race->winner_name,
                     "after a race the %s can get '%s' in '%s', where it is not possible",
                     side_names[exploration.side], message_name(m, exploration.message),
                     name_of_state(m, exploration.state));
    else if (exploration.fault == ESI_EXPLORE_DEADLOCK)
        esi_diagnose(m->report, &race->winner_name,
                     "after a race the %s can wait in '%s' for a message that never comes",
                     side_names[exploration.side], name_of_state(m, exploration.state));
    else if (exploration.fault)
        esi_diagnose(m->report, &race->winner_name,
                     "the races of this contract make too many orders of messages possible: use fewer");
}

void esi_make_sides(struct esi_contract *contract, struct esi_arena *arena, struct esi_diagnostics *report)
{
    struct projection m = {.contract = contract, .arena = arena, .report = report};
    make_steps(&m, ESI_SIDE_CLIENT);
    make_steps(&m, ESI_SIDE_SERVER);
    assign_timeouts(contract);
    const struct esi_race *first = NULL;
    unsigned errors = report->errors;
    for (unsigned i = 0; i < contract->state_count; i++)
        for (unsigned j = 0; j < contract->states[i]->race_count; j++) {
            first = first ? first : &contract->states[i]->races[j];
            make_race(&m, contract->states[i], &contract->states[i]->races[j]);
        }
    if (first && report->errors == errors) {
        explore_races(&m, first);
    } else {
        contract->capacity[ESI_SIDE_CLIENT] = capacity_without_race(&m, ESI_SIDE_SERVER);
        contract->capacity[ESI_SIDE_SERVER] = capacity_without_race(&m, ESI_SIDE_CLIENT);
    }
}
