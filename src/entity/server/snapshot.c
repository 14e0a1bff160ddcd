/* snapshot.c - notices whether a state has changed, without encoding it.
 *
 * Equal bytes do not prove an equal state: a new term may have the address of a dropped one. So the snapshot marks
 * the blocks of the state's terms, and puts them first on the process's memory list. A term never changes, and a
 * new block has no mark. The check thus takes no time for the size of a term. */
#include "entity/server/snapshot.h"

#include <string.h>
#include "proc/schedule/schedule.h"
#include "term/struct.h"

/* An owned block has no other use for its `kind`. */
static const struct esi_signal_kind mark = {.name = "stored"};

static struct esi_message *block_at(struct esi_list *node)
{
    return ESI_CONTAINER_OF(node, struct esi_message, in_list);
}

struct marking {
    struct esi_process *self;
    int32_t count;
};

static es_err snapshot_mark(es_term *term, void *context)
{
    struct marking *marking = context;
    const uintptr_t root = (uintptr_t)(term->w & ~(uint64_t)7);
    ESI_LIST_EACH(it, &marking->self->memory)
    {
        struct esi_message *block = block_at(it);
        if (block->state != ESI_BLOCK_OWNED || es_is_none(block->term))
            continue;
        if (root < (uintptr_t)block || root >= (uintptr_t)block + esi_message_block_bytes(block))
            continue;
        marking->count += block->kind != &mark;
        block->kind = &mark;
        esi_list_remove(it);
        esi_list_push_front(&marking->self->memory, it);
        return ES_OK;
    }
    return ES_ENOTFOUND;
}

void esi_snapshot_take(struct esi_snapshot *snapshot, const struct es_struct_descriptor *type, void *state)
{
    memcpy(snapshot->bytes, state, type->size);
    struct marking marking = {esi_enter(), 0};
    ESI_LIST_EACH(it, &marking.self->memory)
    {
        if (block_at(it)->kind == &mark)
            block_at(it)->kind = NULL;
    }
    snapshot->is_suspect = esi_struct_each_term(type, state, snapshot_mark, &marking) != ES_OK;
    snapshot->marked_count = marking.count;
    esi_leave();
}

bool esi_snapshot_is_current(const struct esi_snapshot *snapshot, const struct es_struct_descriptor *type,
                             const void *state)
{
    if (snapshot->is_suspect || memcmp(snapshot->bytes, state, type->size) != 0)
        return false;
    if (snapshot->marked_count == 0)
        return true;
    int32_t count = 0;
    struct esi_list *memory = &esi_enter()->memory;
    for (struct esi_list *it = memory->next; it != memory && block_at(it)->kind == &mark; it = it->next)
        count++;
    esi_leave();
    return count == snapshot->marked_count;
}
