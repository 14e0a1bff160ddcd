/* contract/compiler/explore.c - plays a contract: all orders in which the messages of both sides can arrive.
 *
 * A world is the state of each side, and the messages on the way to it. From the first world on, each step
 * that a side can make leads to a world that is looked at later, unless it was there before. A contract
 * without races has as many worlds as states, times the length of its runs; each race adds a few.
 *
 * A stream is played with a short queue. Its sender waits sooner then, so no deadlock is missed. */
#include <string.h>
#include "contract/compiler/explore.h"

enum { WAITING_MOST = 30, STREAM_PLAYED_MAX = 3, WORLDS_MOST = 1 << 15, SLOTS = 1 << 16 };

struct world {
    uint16_t state[2], count[2];
    uint16_t waiting[2][WAITING_MOST]; /* messages on the way to a side, the oldest first */
};

struct player {
    const struct esi_contract *contract;
    struct esi_memory *memory;
    struct world *worlds;
    unsigned count;
    uint32_t *slots; /* a hash table: the number of a world plus 1 */
    struct esi_play result;
};

static uint32_t world_hash(const struct world *world)
{
    uint32_t hash = 2166136261U;
    const unsigned char *bytes = (const unsigned char *)world;
    for (size_t i = 0; i < sizeof *world; i++) /* FNV-1a */
        hash = (hash ^ bytes[i]) * 16777619U;
    return hash;
}

static void set_fault(struct player *p, enum esi_play_fault fault, int side, uint16_t state, uint16_t message)
{
    p->result.fault = fault;
    p->result.side = side;
    p->result.state = state;
    p->result.message = message;
}

static void add_world(struct player *p, const struct world *world)
{
    uint32_t slot = world_hash(world) % SLOTS;
    while (p->slots[slot]) {
        if (memcmp(&p->worlds[p->slots[slot] - 1], world, sizeof *world) == 0)
            return;
        slot = (slot + 1) % SLOTS;
    }
    if (p->count == WORLDS_MOST) {
        set_fault(p, ESI_PLAY_TOO_LARGE, 0, 0, 0);
        return;
    }
    *ESI_ADD(p->memory, p->worlds, p->count) = *world;
    p->slots[slot] = p->count;
}

/* A side that has ended gets no more messages. */
static void enter(struct world *world, int side, uint16_t state)
{
    world->state[side] = state;
    if (state == ESI_END) {
        world->count[side] = 0;
        memset(world->waiting[side], 0, sizeof world->waiting[side]);
    }
}

static void play_send(struct player *p, struct world world, int side, const struct esi_side_step *step)
{
    int other = !side;
    if (world.state[other] != ESI_END) {
        if (world.count[other] == WAITING_MOST) {
            set_fault(p, ESI_PLAY_NO_ROOM, other, world.state[other], step->message);
            return;
        }
        world.waiting[other][world.count[other]++] = step->message;
        if (world.count[other] > p->result.room[other])
            p->result.room[other] = world.count[other];
    }
    enter(&world, side, step->next);
    add_world(p, &world);
}

static void play_receive(struct player *p, struct world world, int side)
{
    uint16_t *waiting = world.waiting[side], message = waiting[0];
    const struct esi_side_step *step =
        esi_side_step_of(&p->contract->sides[side][world.state[side]], message);
    if (!step || step->is_sent) {
        set_fault(p, ESI_PLAY_UNKNOWN, side, world.state[side], message);
        return;
    }
    memmove(waiting, waiting + 1, sizeof world.waiting[side] - sizeof waiting[0]);
    waiting[WAITING_MOST - 1] = 0;
    world.count[side]--;
    enter(&world, side, step->next);
    add_world(p, &world);
}

static bool is_at_bound(const struct player *p, const struct world *world, int receiver)
{
    const uint32_t bound = p->contract->bound[receiver];
    return bound && (world->count[receiver] == bound || world->count[receiver] == STREAM_PLAYED_MAX);
}

/* Plays all that can happen next. */
static void play_world(struct player *p, struct world world)
{
    bool has_next = false;
    int waits = 0;
    for (int side = 0; side < 2 && !p->result.fault; side++) {
        if (world.state[side] == ESI_END)
            continue;
        const struct esi_side_state *seen = &p->contract->sides[side][world.state[side]];
        waits = side;
        for (unsigned i = 0; i < seen->step_count && !p->result.fault; i++)
            if (seen->steps[i].is_sent && !is_at_bound(p, &world, !side)) {
                play_send(p, world, side, &seen->steps[i]);
                has_next = true;
            }
        if (seen->may_receive && world.count[side] && !p->result.fault) {
            play_receive(p, world, side);
            has_next |= !seen->may_send; /* else it may have chosen to send, and wait at the bound */
        }
    }
    bool is_over = world.state[0] == ESI_END && world.state[1] == ESI_END;
    if (!has_next && !is_over && !p->result.fault)
        set_fault(p, ESI_PLAY_WAITING, waits, world.state[waits], 0);
}

struct esi_play esi_play_contract(const struct esi_contract *contract, struct esi_memory *memory)
{
    struct player p = {
        .contract = contract, .memory = memory, .slots = esi_memory_get(memory, SLOTS * sizeof *p.slots)};
    memcpy(p.result.room, contract->bound, sizeof p.result.room);
    for (unsigned i = 0; i < contract->state_count; i++)
        if (i == 0 || contract->states[i]->is_start)
            add_world(&p, &(struct world){.state = {(uint16_t)i, (uint16_t)i}});
    for (unsigned i = 0; i < p.count && !p.result.fault; i++)
        play_world(&p, p.worlds[i]);
    return p.result;
}
