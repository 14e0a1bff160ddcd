/* phase.c - the block of a behaviour's process, and its phases: NEW, UP, ENDING. See gen.h. */
#include "behaviour/gen.h"

#include <string.h>
#include "behaviour/answer.h"
#include "behaviour/part.h"
#include "link/registry.h"
#include "proc/call/call.h"
#include "proc/process/end.h"
#include "proc/process/table.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

ES_ATOM(bad_return_value, "bad_return_value");

/* ---------------------------------------------------------------- the block */

struct esi_gen *esi_gen_self(void)
{
    struct esi_process *self = esi_enter_here();
    if (!self)
        return NULL;
    struct esi_gen *gen = self->has_behaviour ? self->react_state : NULL;
    esi_leave_here();
    return gen;
}

struct esi_gen *esi_gen_open(const es_behaviour *behaviour, const struct esi_gen_kind *kind)
{
    behaviour = esi_behaviour_begins(behaviour);
    struct esi_process *self = esi_enter();
    size_t bytes = sizeof(struct esi_gen) + behaviour->state_bytes;
    struct esi_gen *gen = esi_block_alloc_zeroed(bytes);
    if (!gen)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    gen->behaviour = behaviour;
    gen->kind = kind;
    gen->bytes = (uint32_t)bytes;
    gen->at = ESI_AT_INIT;
    /* relaxed: the field belongs to this process. Only its parent knows it yet, so a link can only be to the
     * parent. */
    gen->has_parent = atomic_load_explicit(&self->links, memory_order_relaxed) > 0;
    self->react_state = gen;
    self->has_behaviour = true;
    self->memory_bytes += (int64_t)bytes;
    esi_leave();
    return gen;
}

void esi_gen_forget(struct esi_process *self)
{
    struct esi_gen *gen = self->react_state;
    self->has_behaviour = false;
    if (gen->kind->forget)
        gen->kind->forget(gen);
    if (gen->more && gen->more->successor)
        esi_block_free(gen->more->successor, gen->more->successor->bytes);
    if (gen->more)
        esi_block_free(gen->more, sizeof *gen->more);
    esi_block_free(gen, gen->bytes);
}

struct esi_gen_more *esi_gen_try_more(struct esi_gen *gen)
{
    if (gen->more)
        return gen->more;
    struct esi_process *self = esi_enter();
    struct esi_gen_more *more = esi_block_alloc(sizeof *more);
    if (more) {
        *more = (struct esi_gen_more){.continues = es_none(), .running = es_none(), .last_reply = es_none()};
        self->memory_bytes += (int64_t)sizeof *more;
        gen->more = more;
    }
    esi_leave();
    return more;
}

void esi_gen_less(struct esi_gen *gen)
{
    struct esi_gen_more *more = gen->more;
    if (!more || gen->kind->go_on || more->idle.id || more->is_suspended || more->blocks || more->again ||
        more->debug || more->machine || !es_is_none(more->continues) || !es_is_none(more->running) ||
        more->unknown || more->successor || more->freed)
        return;
    struct esi_process *self = esi_enter();
    gen->more = NULL;
    self->memory_bytes -= (int64_t)sizeof *more;
    esi_block_free(more, sizeof *more);
    esi_leave();
}

struct esi_gen_more *esi_gen_more(struct esi_gen *gen)
{
    struct esi_gen_more *more = esi_gen_try_more(gen);
    if (!more)
        es_exit(es_am_system_limit);
    return more;
}

/* ---------------------------------------------------------------- the start */

void esi_gen_heeds(const struct esi_gen *gen)
{
    struct esi_process *self = esi_enter();
    /* relaxed: a reader acts on behalf of this process, or reads the flag again. */
    atomic_fetch_or_explicit(&self->flags, gen->has_parent ? ESI_FLAG_HEEDS_PARENT : ESI_FLAG_HEEDS_NODE,
                             memory_order_relaxed);
    esi_leave();
}

bool esi_gen_is_told(void)
{
    struct esi_process *self = esi_enter();
    /* relaxed: it is the process's own flag. */
    bool is_told = atomic_load_explicit(&self->flags, memory_order_relaxed) & ESI_FLAG_TOLD;
    esi_leave();
    return is_told;
}

bool esi_gen_has_terminate(const struct esi_gen *gen)
{
    const size_t offset = gen->kind->terminate_field_offset;
    if (!offset)
        return false;
    const void *field;
    memcpy((void *)&field, (const char *)gen->behaviour->calls + offset, sizeof field);
    return esi_has_callback(field);
}

void esi_gen_update_stop_request(struct esi_process *self)
{
    const struct esi_gen *gen = self->react_state;
    self->takes_stop_request = esi_gen_has_terminate(gen) && !gen->kind->has_own_stop;
    if (self->takes_stop_request)
        self->obeys_parent = gen->has_parent;
}

void esi_gen_ready(struct esi_gen *gen)
{
    if (gen->phase != ESI_GEN_NEW)
        return;
    struct esi_process *self = esi_enter();
    gen->phase = ESI_GEN_UP;
    self->has_terminate_hook = true;
    esi_gen_update_stop_request(self);
    esi_reserve_leave(self);
    esi_registry_ready(self);
    if (esi_answer_birth(self, es_from_atom(es_am_ok)) != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_leave();
}

ES_NORETURN void esi_gen_not_up(struct esi_gen *gen, es_literal answer, es_term reason)
{
    (void)gen;
    es_init_ack(answer);
    esi_exit(reason);
}

/* ---------------------------------------------------------------- the end */

void esi_gen_terminate(struct esi_gen *gen, es_term reason)
{
    gen->phase = ESI_GEN_ENDING;
    gen->at = ESI_AT_NOTHING;
    gen->kind->terminate(gen, reason);
}

void esi_gen_has_terminate_hook(bool has)
{
    struct esi_process *self = esi_enter();
    self->has_terminate_hook = has;
    esi_leave();
}

ES_NORETURN void esi_gen_stop(struct esi_gen *gen, es_term reason)
{
    esi_gen_has_terminate_hook(false);
    esi_gen_terminate(gen, reason);
    esi_exit(reason);
}

ES_NORETURN void esi_gen_bad_return(struct esi_gen *gen, es_answer answer)
{
    static const char *const names[ESI_ANSWERS] = {"undefined", "ok",   "reply",  "ignore",
                                                   "stop",      "stop", "unknown"};
    es_atom name = es_am_undefined;
    const char *text = answer.what < ESI_ANSWERS ? names[answer.what] : names[0];
    if (es_atom_make(text, strlen(text), &name) != ES_OK)
        name = es_am_undefined;
    esi_gen_stop(gen, es_lend(ES_TUPLE(bad_return_value, name)));
}
