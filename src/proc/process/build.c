/* build.c - the public functions that build a term piece by piece. */
#include <engset/build.h>

#include "base/alloc.h"
#include "proc/process/end_state.h"
#include "proc/process/memory.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "term/builder.h"

struct es_builder {
    struct esi_builder inner;
    uint64_t owner;        /* the id of the process that made it, or 0 */
    int64_t counted_bytes; /* its part of the owner's memory_bytes */
};

static void builder_count(struct esi_process *self, es_builder *b, size_t bytes)
{
    if (!self || self->id != b->owner)
        return;
    const int64_t change = (int64_t)bytes - b->counted_bytes;
    b->counted_bytes += change;
    self->extra->builder_bytes += change;
    self->memory_bytes += change;
}

/* Counts what `b` holds now. Ends `self` if that takes it over its memory limit. */
static void builder_recount(struct esi_process *self, es_builder *b)
{
    if (!self || esi_process_is_doomed(self))
        return;
    builder_count(self, b, b->inner.used_bytes + b->inner.value_count * sizeof(es_term));
    esi_memory_check(self);
    if (esi_process_is_doomed(self))
        esi_end_now(self);
}

static void builder_destroy(void *builder)
{
    esi_builder_fini(&((es_builder *)builder)->inner);
    esi_free(builder);
}

static void build_leave(struct esi_process *self)
{
    if (self) {
        esi_charge(self, 1);
        esi_leave();
    }
}

es_builder *es_builder_new(void)
{
    struct esi_process *self = esi_enter();
    es_builder *b = esi_alloc_zeroed(1, sizeof *b);
    if (!b || (self && esi_own(self, b, builder_destroy) != ES_OK)) {
        esi_free(b);
        esi_no_term(self, "builder_new", ES_ENOMEM);
    }
    b->owner = self ? self->id : 0;
    build_leave(self);
    return b;
}

void es_builder_free(es_builder *b)
{
    if (!b)
        return;
    struct esi_process *self = esi_enter();
    if (self && !esi_disown(self, b, builder_destroy))
        esi_no_term(self, "builder_free", ES_EINVAL);
    builder_count(self, b, 0);
    builder_destroy(b);
    build_leave(self);
}

static void build_begin(es_builder *b, enum esi_bracket_kind kind, const char *function)
{
    struct esi_process *self = esi_enter();
    if (!esi_builder_open(&b->inner, kind))
        esi_no_term(self, function, ES_ENOMEM);
    build_leave(self);
}

void es_build_list(es_builder *b)
{
    build_begin(b, ESI_IN_LIST, "build_list");
}

void es_build_tuple(es_builder *b)
{
    build_begin(b, ESI_IN_TUPLE, "build_tuple");
}

void es_build_map(es_builder *b)
{
    build_begin(b, ESI_IN_MAP, "build_map");
}

void esi_build(es_builder *b, es_term term)
{
    struct esi_process *self = esi_enter();
    es_err error = esi_builder_copy(&b->inner, term);
    if (error != ES_OK)
        esi_no_term(self, "build", error);
    builder_recount(self, b);
    build_leave(self);
}

void es_build_end(es_builder *b)
{
    struct esi_process *self = esi_enter();
    const struct esi_bracket *open = esi_builder_bracket(&b->inner);
    if (!open || (open->kind == ESI_IN_MAP && esi_builder_count(&b->inner) % 2 != 0))
        esi_no_term(self, "build_end", ES_EINVAL);
    if (!esi_builder_close(&b->inner, NULL))
        esi_no_term(self, "build_end", ES_ENOMEM);
    builder_recount(self, b);
    build_leave(self);
}

es_term es_builder_finish(es_builder *b)
{
    struct esi_process *self = esi_enter();
    es_term term = es_none();
    es_err error = ES_EINVAL;
    builder_count(self, b, 0);
    if (!esi_builder_bracket(&b->inner) && esi_builder_count(&b->inner) == 1)
        error = esi_keep_as(self, b->inner.values[0], &term);
    if (error != ES_OK || (self && !esi_disown(self, b, builder_destroy)))
        esi_no_term(self, "builder_finish", error != ES_OK ? error : ES_EINVAL);
    builder_destroy(b);
    build_leave(self);
    return term;
}
