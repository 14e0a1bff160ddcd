/* move.c - moves the process of a behaviour to another version of its code, and back. */
#include "behaviour/move.h"

#include <stdlib.h>
#include <string.h>
#include "proc/process/end_state.h"
#include "proc/process/memory.h"
#include "proc/process/tentative.h"
#include "proc/schedule/current.h"
#include "proc/schedule/schedule.h"

struct esi_saved {
    struct esi_saved *next;
    void *state;
    size_t size_bytes;
    char bytes[];
};

const struct esi_route *esi_route_from(const struct esi_routes *routes, const void *what)
{
    for (size_t i = 0; i < routes->count; i++) {
        const struct esi_part *from = routes->all[i].from;
        const es_behaviour *behaviour = from->what;
        if (from->kind == ESI_PART_HANDLER ? from->what == what
                                           : (uintptr_t)behaviour->main == (uintptr_t)what)
            return &routes->all[i];
    }
    return NULL;
}

/* ---- states ---- */

static es_err move_no_memory(void)
{
    return es_fail(ES_ENOMEM, "there is no memory for the new state");
}

/* `to` is zeroed. The machine is little-endian. */
static es_err step_run(const struct esi_route_step *step, uint8_t *to, const uint8_t *from, es_term extra)
{
    for (size_t i = 0; i < step->copy_count; i++) {
        struct esi_field_copy c = step->copies[i];
        if ((c.from_bit | c.to_bit | c.bits) % 8 == 0)
            memcpy(to + c.to_bit / 8, from + c.from_bit / 8, c.bits / 8);
        else
            for (; c.bits > 0; c.bits--, c.from_bit++, c.to_bit++) {
                const int bit = (from[c.from_bit / 8] >> (c.from_bit % 8)) & 1;
                to[c.to_bit / 8] |= (uint8_t)(bit << (c.to_bit % 8));
            }
    }
    return step->convert ? step->convert(to, from, extra) : ES_OK;
}

/* Such a pointer would dangle, and ES_CONVERT_FIELDS() has no code that could set it. */
static bool step_copies_inner_pointer(const struct esi_route_step *step, const uint8_t *from,
                                      const void *state, size_t state_bytes)
{
    for (size_t i = 0; i < step->copy_count; i++) {
        const struct esi_field_copy *c = &step->copies[i];
        for (size_t at = 0; c->from_bit % 64 == 0 && at + 64 <= c->bits; at += 64) {
            uintptr_t word;
            memcpy(&word, from + (c->from_bit + at) / 8, sizeof word);
            if (word - (uintptr_t)state < state_bytes)
                return true;
        }
    }
    return false;
}

es_err esi_move_convert(const struct esi_move *move, const struct esi_route *route, void *new,
                        const void *old)
{
    void *between = NULL;
    for (int i = 0; i < route->step_count; i++) {
        void *to = i + 1 == route->step_count ? new : esi_alloc_try(route->steps[i].to_bytes);
        if (!to)
            return move_no_memory();
        if (step_copies_inner_pointer(&route->steps[i], between ? between : old, old,
                                      route->from->state_bytes))
            return es_fail(
                ES_EINVAL,
                "its state points into itself, so ES_CONVERT_FIELDS() cannot move it: write ES_CONVERT()");
        es_err error = step_run(&route->steps[i], to, between ? between : old, move->routes->extra);
        if (error != ES_OK)
            return es_fail(error, "its conversion has returned \"%s\"", es_strerror(error));
        es_free(between);
        between = to;
    }
    return ES_OK;
}

es_err esi_move_in_place(struct esi_move *move, const struct esi_route *route, void *state,
                         es_err (*code_change)(void *, es_term, es_term))
{
    size_t size_bytes = route->from->state_bytes;
    struct esi_saved *saved = esi_alloc_try(sizeof *saved + size_bytes);
    if (!saved)
        return move_no_memory();
    *saved = (struct esi_saved){move->saved, state, size_bytes};
    memcpy(saved->bytes, state, size_bytes);
    move->saved = saved;
    es_err error = code_change(state, route->old, move->routes->extra);
    return error == ES_OK ? ES_OK : es_fail(error, "code_change has returned \"%s\"", es_strerror(error));
}

es_err esi_move_state(struct esi_gen *gen, struct esi_move *move, size_t offset,
                      es_err (*code_change)(void *, es_term, es_term))
{
    const struct esi_route *route = move->route;
    if (route->step_count == 0)
        return esi_move_in_place(move, route, gen->state + offset, code_change);
    struct esi_gen_more *more = esi_gen_try_more(gen);
    size_t bytes = sizeof *gen + offset + route->to->state_bytes;
    esi_enter();
    struct esi_gen *next = more ? esi_block_alloc_zeroed(bytes) : NULL;
    if (next) {
        next->bytes = (uint32_t)bytes;
        more->successor = next;
    }
    esi_leave();
    if (!next)
        return move_no_memory();
    memcpy(next->state, gen->state, offset);
    return esi_move_convert(move, route, next->state + offset, gen->state + offset);
}

/* ---- memory of malloc() ---- */

struct esi_freed {
    struct esi_freed *next;
    void *memory;
};

bool esi_move_is_preparing(void)
{
    const struct esi_process *self = esi_current_process();
    return self && !esi_current_is_in_runtime() && self->defers_frees && !esi_process_is_ending(self);
}

/* Without memory for the entry, the block is never freed. */
void esi_move_free_at_commit(void *memory)
{
    struct esi_gen_more *more = esi_gen_try_more(esi_gen_self());
    struct esi_freed *freed = more ? esi_alloc_try(sizeof *freed) : NULL;
    if (freed) {
        *freed = (struct esi_freed){more->freed, memory};
        more->freed = freed;
    }
}

static struct esi_freed *move_take_freed(struct esi_gen *gen)
{
    struct esi_freed *freed = gen->more ? gen->more->freed : NULL;
    if (freed)
        gen->more->freed = NULL;
    return freed;
}

/* ---- the move ---- */

struct esi_move *esi_move_new(const struct esi_routes *routes)
{
    struct esi_move *move = esi_alloc_try(sizeof *move);
    if (move) {
        move->routes = routes;
        move->route = esi_route_from(routes, (const void *)(uintptr_t)esi_enter()->function);
        esi_leave();
    }
    return move;
}

static void move_defer_frees(bool defers)
{
    esi_enter()->defers_frees = defers;
    esi_leave();
}

/* A process that was spawned in the old version may have begun in the new one. */
static bool move_has_work(const struct esi_move *move, const struct esi_gen *gen)
{
    return move->route || gen->kind->has_handlers;
}

es_err esi_move_prepare(struct esi_move *move)
{
    struct esi_gen *gen = esi_gen_self();
    gen->at = ESI_AT_NOTHING;
    if (gen->kind->move_begins)
        gen->kind->move_begins();
    move_defer_frees(true);
    es_err error = move_has_work(move, gen) ? gen->kind->prepare(gen, move) : ES_OK;
    move_defer_frees(false);
    return error;
}

/* Takes the block that esi_move_state() has made, if there is one. In the runtime. */
static struct esi_gen *move_take_successor(struct esi_gen *gen)
{
    struct esi_gen *next = gen->more ? gen->more->successor : NULL;
    if (next)
        gen->more->successor = NULL;
    return next;
}

void esi_move_commit(struct esi_move *move)
{
    struct esi_process *self = esi_enter();
    struct esi_gen *gen = self->react_state, *next = move_take_successor(gen);
    esi_tentative_keep(self);
    if (next) {
        uint32_t bytes = next->bytes;
        *next = *gen;
        next->bytes = bytes;
        self->memory_bytes += (int64_t)bytes - gen->bytes;
        esi_block_free(gen, gen->bytes);
        self->react_state = gen = next;
    }
    if (move->route) {
        const es_behaviour *to = move->route->to->what;
        esi_process_set_function(self, (void (*)(void))to->main);
    }
    esi_leave();
    for (struct esi_freed *freed = move_take_freed(gen), *later; freed; freed = later) {
        later = freed->next;
        free(freed->memory);
        es_free(freed);
    }
    const bool has_work = move_has_work(move, gen);
    if (has_work)
        gen->kind->commit(gen, move);
    esi_gen_update_stop_request(esi_enter());
    esi_leave();
    while (move->saved) {
        struct esi_saved *saved = move->saved;
        move->saved = saved->next;
        es_free(saved);
    }
    es_free(move);
    if (has_work && gen->kind->configure) {
        gen->is_configuring = true;
        gen->kind->configure(gen);
        gen->is_configuring = false;
    }
    if (gen->kind->move_ends)
        gen->kind->move_ends();
    esi_gen_less(gen);
}

void esi_move_undo(struct esi_move *move)
{
    struct esi_process *self = esi_enter();
    struct esi_gen *gen = self->react_state, *next = move_take_successor(gen);
    for (const struct esi_saved *saved = move->saved; saved; saved = saved->next)
        memcpy(saved->state, saved->bytes, saved->size_bytes);
    if (next)
        esi_block_free(next, next->bytes);
    (void)move_take_freed(gen); /* the entries are tentative memory */
    self->defers_frees = false; /* after a crash */
    esi_tentative_undo(self, esi_message_of(move));
    esi_leave();
    if (gen->kind->move_ends)
        gen->kind->move_ends();
    esi_gen_less(gen);
}
