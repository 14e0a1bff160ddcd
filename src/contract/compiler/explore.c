/* contract/compiler/explore.c - explores each interleaving of the messages of a contract.
 *
 * A configuration is the state of each side, and the messages in transit to it. The search is breadth-first,
 * and visits each configuration once. A contract without races has as many configurations as states, times
 * the length of its runs; each race adds a few.
 *
 * A stream is explored with a short queue. Its sender waits sooner then, so no deadlock is missed. */
#include <assert.h>
#include <string.h>
#include "contract/compiler/explore.h"

enum { WAITING_MAX = 30, STREAM_EXPLORED_MAX = 3, CONFIGS_MAX = 1 << 15, SLOTS = 1 << 16 };
static_assert(CONFIGS_MAX < SLOTS, "the hash table always has a free slot");

struct config {
    uint16_t state[2], count[2];
    uint16_t waiting[2][WAITING_MAX]; /* messages on the way to a side, the oldest first */
};

struct explorer {
    const struct esi_contract *contract;
    struct esi_arena *arena;
    struct config *configs;
    unsigned count;
    uint32_t *slots; /* a hash table: the index of a configuration plus 1 */
    struct esi_exploration result;
};

static uint32_t config_hash(const struct config *config)
{
    uint32_t hash = 2166136261U;
    const unsigned char *bytes = (const unsigned char *)config;
    for (size_t i = 0; i < sizeof *config; i++) /* FNV-1a */
        hash = (hash ^ bytes[i]) * 16777619U;
    return hash;
}

static void set_fault(struct explorer *e, enum esi_explore_fault fault, int side, uint16_t state,
                      uint16_t message)
{
    e->result.fault = fault;
    e->result.side = side;
    e->result.state = state;
    e->result.message = message;
}

static void config_add(struct explorer *e, const struct config *config)
{
    uint32_t slot = config_hash(config) % SLOTS;
    while (e->slots[slot]) {
        if (memcmp(&e->configs[e->slots[slot] - 1], config, sizeof *config) == 0)
            return;
        slot = (slot + 1) % SLOTS;
    }
    if (e->count == CONFIGS_MAX) {
        set_fault(e, ESI_EXPLORE_TOO_LARGE, 0, 0, 0);
        return;
    }
    *ESI_ADD(e->arena, e->configs, e->count) = *config;
    e->slots[slot] = e->count;
}

/* A side that has ended gets no more messages. */
static void enter(struct config *config, int side, uint16_t state)
{
    config->state[side] = state;
    if (state == ESI_END) {
        config->count[side] = 0;
        memset(config->waiting[side], 0, sizeof config->waiting[side]);
    }
}

static void explore_send(struct explorer *e, struct config config, int side, const struct esi_side_step *step)
{
    int other = !side;
    if (config.state[other] != ESI_END) {
        if (config.count[other] == WAITING_MAX) {
            set_fault(e, ESI_EXPLORE_OVERFLOW, other, config.state[other], step->message);
            return;
        }
        config.waiting[other][config.count[other]++] = step->message;
        if (config.count[other] > e->result.capacity[other])
            e->result.capacity[other] = config.count[other];
    }
    enter(&config, side, step->next);
    config_add(e, &config);
}

static void explore_receive(struct explorer *e, struct config config, int side)
{
    assert(config.count[side] > 0);
    assert(config.state[side] != ESI_END);
    uint16_t *waiting = config.waiting[side], message = waiting[0];
    const struct esi_side_step *step =
        esi_side_step_of(&e->contract->sides[side][config.state[side]], message);
    if (!step || step->is_sent) {
        set_fault(e, ESI_EXPLORE_UNKNOWN, side, config.state[side], message);
        return;
    }
    memmove(waiting, waiting + 1, sizeof config.waiting[side] - sizeof waiting[0]);
    waiting[WAITING_MAX - 1] = 0;
    config.count[side]--;
    enter(&config, side, step->next);
    config_add(e, &config);
}

static bool is_at_bound(const struct explorer *e, const struct config *config, int receiver)
{
    const uint32_t bound = e->contract->bound[receiver];
    return bound && (config->count[receiver] == bound || config->count[receiver] == STREAM_EXPLORED_MAX);
}

/* Adds each successor of a configuration. */
static void explore_config(struct explorer *e, struct config config)
{
    bool has_next = false;
    int waits = 0;
    for (int side = 0; side < 2 && !e->result.fault; side++) {
        if (config.state[side] == ESI_END)
            continue;
        const struct esi_side_state *view = &e->contract->sides[side][config.state[side]];
        waits = side;
        for (unsigned i = 0; i < view->step_count && !e->result.fault; i++)
            if (view->steps[i].is_sent && !is_at_bound(e, &config, !side)) {
                explore_send(e, config, side, &view->steps[i]);
                has_next = true;
            }
        if (view->may_receive && config.count[side] && !e->result.fault) {
            explore_receive(e, config, side);
            has_next |= !view->may_send; /* else it may have chosen to send, and wait at the bound */
        }
    }
    bool is_over = config.state[0] == ESI_END && config.state[1] == ESI_END;
    if (!has_next && !is_over && !e->result.fault)
        set_fault(e, ESI_EXPLORE_DEADLOCK, waits, config.state[waits], 0);
}

struct esi_exploration esi_explore_contract(const struct esi_contract *contract, struct esi_arena *arena)
{
    assert(contract->sides[ESI_SIDE_CLIENT]);
    assert(contract->sides[ESI_SIDE_SERVER]);
    struct explorer e = {
        .contract = contract, .arena = arena, .slots = esi_arena_alloc(arena, SLOTS * sizeof *e.slots)};
    memcpy(e.result.capacity, contract->bound, sizeof e.result.capacity);
    for (unsigned i = 0; i < contract->state_count; i++)
        if (i == 0 || contract->states[i]->is_start)
            config_add(&e, &(struct config){.state = {(uint16_t)i, (uint16_t)i}});
    for (unsigned i = 0; i < e.count && !e.result.fault; i++)
        explore_config(&e, e.configs[i]);
    return e.result;
}
