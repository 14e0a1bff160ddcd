/* doom.c - decides that a process ends, and keeps its exit reason. end.c carries it out. */
#include "proc/call/call.h"
#include "proc/process/end.h"
#include "proc/mailbox/block.h"
#include "proc/node/node.h"
#include "proc/process/end_change.h"

/* Out of line: nearly all reasons are immediates. */
static __attribute__((noinline)) es_term keep_reason(es_term reason)
{
    struct esi_message *block;
    if (esi_message_copy_behind_here(ESI_REASON_ROOM * sizeof(uint64_t), reason, &block) == ES_OK)
        return block->term;
    return es_from_atom(es_am_system_limit);
}

static inline bool is_word(es_term reason)
{
    return esi_tag(reason.w) != ESI_TAG_BOX && esi_tag(reason.w) != ESI_TAG_CONS;
}

void esi_process_doom(struct esi_process *self, es_term reason)
{
    if (esi_process_is_doomed(self))
        return;
    esi_end_mark_doomed(self);
    if (self->call)
        esi_call_abandon(self);
    self->reason = is_word(reason) ? reason : keep_reason(reason);
}

/* Returns the block of a reason that is not an immediate. The reason is the first thing behind the free
 * words. */
static struct esi_message *reason_block(const struct esi_process *self)
{
    uint64_t word = self->reason.w;
    if (!word || is_word(self->reason))
        return NULL;
    return esi_message_of((const uint64_t *)(uintptr_t)(word & ~(uint64_t)7) - ESI_REASON_ROOM);
}

void esi_reason_free(struct esi_process *self)
{
    struct esi_message *block = reason_block(self);
    if (block)
        esi_message_free(block);
    self->reason = es_none();
}

struct esi_message *esi_reason_take(struct esi_process *self)
{
    struct esi_message *block = reason_block(self);
    if (!block || esi_map_first(&self->attachments) || esi_node_is_first(self) /* the node needs it */)
        return NULL;
    self->reason = es_none();
    return block;
}
