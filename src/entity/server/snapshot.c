/* snapshot.c - notices whether a state has changed, without encoding it.
 *
 * Equal bytes do not prove an equal state: a new term may have the address of a dropped one. So the snapshot marks
 * the blocks of the state's terms, and puts them first on the process's memory list. A term never changes, and a
 * new block has no mark. The check thus takes no time for the size of a term. */
#include "entity/server/snapshot.h"

#include <string.h>
#include "behaviour/owned_terms.h"
#include "entity/transient.h"
#include "proc/schedule/schedule.h"
#include "term/struct.h"

/* An owned block has no other use for its `kind`. */
static const struct esi_signal_kind mark = {.name = "stored"};

static struct esi_message *block_at(struct esi_list *node)
{
    return ESI_CONTAINER_OF(node, struct esi_message, in_list);
}

struct marking {
    struct esi_owned_terms owned;
    int32_t count;
};

static es_err snapshot_mark(es_term *term, void *context)
{
    struct marking *marking = context;
    struct esi_message *block = esi_owned_terms_find(&marking->owned, *term);
    if (!block || block->is_typed) /* the program can write to a typed message */
        return ES_ENOTFOUND;
    if (block->kind != &mark)
        marking->count++;
    block->kind = &mark;
    esi_list_remove(&block->in_list);
    esi_list_push_front(&marking->owned.self->memory, &block->in_list);
    return ES_OK;
}

void esi_snapshot_take(struct esi_snapshot *snapshot, const struct es_struct_descriptor *type, void *state)
{
    memcpy(snapshot->bytes, state, type->size);
    esi_transient_clear(type, snapshot->bytes);
    struct marking marking = {.owned.self = esi_enter()};
    ESI_LIST_EACH(it, &marking.owned.self->memory)
    {
        if (block_at(it)->kind == &mark)
            block_at(it)->kind = NULL;
    }
    snapshot->is_suspect = esi_struct_each_term(type, snapshot->bytes, snapshot_mark, &marking) != ES_OK;
    snapshot->marked_count = marking.count;
    esi_owned_terms_close(&marking.owned);
    esi_leave();
}

/* Returns the number of marked blocks at the head of the memory list. */
static int32_t snapshot_count_marked(void)
{
    int32_t count = 0;
    struct esi_list *memory = &esi_enter()->memory;
    ESI_LIST_EACH(it, memory)
    {
        if (block_at(it)->state == ESI_BLOCK_HELD) /* a later message stands before the marked blocks */
            continue;
        if (block_at(it)->kind != &mark)
            break;
        count++;
    }
    esi_leave();
    return count;
}

/* The blocks are counted before the bytes are compared. A simulation injects faults at calls of the runtime,
 * so their number must not depend on whether a new term has the address of a dropped one. */
bool esi_snapshot_is_current(const struct esi_snapshot *snapshot, const struct es_struct_descriptor *type,
                             const void *state)
{
    if (snapshot->is_suspect)
        return false;
    if (snapshot->marked_count > 0 && snapshot_count_marked() != snapshot->marked_count)
        return false;
    return esi_transient_is_rest_equal(type, snapshot->bytes, state);
}
