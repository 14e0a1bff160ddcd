/* behaviour/move.h - the process of a behaviour goes from one version of its code to another.
 *
 *   new --prepare--> prepared --commit--> the new code runs
 *    |                  |
 *    +------------------+------undo----> the old code runs, with its state and memory as they were
 *
 * All functions run in that process, between two messages, outside the runtime. The process handles no message
 * from esi_move_new() until the move has ended. upgrade/switch/changeover.c sees to that. */
#ifndef BEHAVIOUR_MOVE_H
#define BEHAVIOUR_MOVE_H

#include "behaviour/gen.h"

enum { ESI_ROUTE_STEPS = 8 };

/* One conversion: a function of the program, or else the copies of ES_CONVERT_FIELDS(). */
struct esi_route_step {
    es_err (*convert)(void *to, const void *from, es_term extra);
    struct esi_field_copy {
        size_t from_bit, to_bit, bits;
    } * copies;
    size_t copy_count, to_bytes;
};

/* How the states of one behaviour or event handler get to the other version. */
struct esi_route {
    const struct esi_part *from, *to;
    /* Without steps the type is the same, and code_change runs: of `to`, or of `from` if that is the newer one. */
    int step_count;
    struct esi_route_step steps[ESI_ROUTE_STEPS];
    bool is_down;
    es_term old; /* for code_change: the older version, or {down, Version} */
};

/* All routes of a change. It does not change while a process has a move. */
struct esi_routes {
    struct esi_route *all;
    size_t count;
    es_term extra;
    bool is_down; /* they lead to an older version */
};

/* Finds the route from an event handler, or from the behaviour whose function `main` is. NULL: none. Any
 * thread. */
const struct esi_route *esi_route_from(const struct esi_routes *routes, const void *what);

/* Memory of the process. */
struct esi_move {
    const struct esi_routes *routes;
    const struct esi_route
        *route;              /* of the process's own behaviour; NULL: it has none, as an event manager */
    struct esi_saved *saved; /* copies of the states that were changed in place */
    void *prepared;          /* for the kind of behaviour */
};

/* NULL: no memory. */
struct esi_move *esi_move_new(const struct esi_routes *routes);

/* Converts the state, and keeps the old one. After an error es_last_detail() gives the cause; after that, or
 * after a crash, only esi_move_undo() may follow. */
es_err esi_move_prepare(struct esi_move *move);

/* Each ends the move, and frees it. */
void esi_move_commit(struct esi_move *move);
void esi_move_undo(struct esi_move *move);

/* True: the caller is code of the program within esi_move_prepare(). Any thread. */
bool esi_move_is_preparing(void);

/* For such a caller: esi_move_commit() gives `memory` to free(), and esi_move_undo() keeps it. */
void esi_move_free_at_commit(void *memory);

/* ---- for the kinds of behaviour ---- */

/* Runs the steps of `route` from `old` to `new`, which is zeroed. */
es_err esi_move_convert(const struct esi_move *move, const struct esi_route *route, void *new,
                        const void *old);

/* Runs `code_change` on `state`, of which esi_move_undo() restores a copy. */
es_err esi_move_in_place(struct esi_move *move, const struct esi_route *route, void *state,
                         es_err (*code_change)(void *, es_term, es_term));

/* Prepares a state that stands `offset` bytes behind the start of the block's own part, in one of these two
 * ways. esi_move_commit() takes the bytes in front of it along. */
es_err esi_move_state(struct esi_gen *gen, struct esi_move *move, size_t offset,
                      es_err (*code_change)(void *, es_term, es_term));

/* Returns the behaviour or handler whose code_change runs. */
static inline const void *esi_route_changer(const struct esi_route *route)
{
    return route->is_down ? route->from->what : route->to->what;
}

#endif
