/* tentative.c - keeps or takes back the changes that a process has made to its memory.
 *
 * The list of a process's memory is in the order in which it got the blocks. */
#include "proc/process/tentative.h"

#include "proc/call/held.h"
#include "proc/process/memory.h"

static void tentative_free(struct esi_process *self, struct esi_message *block)
{
    if (!block->is_typed)
        esi_held_remove(self, block);
    esi_memory_unhang(self, block);
    esi_message_free(block);
}

static void tentative_end(struct esi_process *self, bool frees)
{
    if (!self->has_deferred_frees)
        return;
    self->has_deferred_frees = false;
    ESI_LIST_EACH_SAFE(it, &self->memory)
    {
        struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        if (block->is_to_free && frees)
            tentative_free(self, block);
        else
            block->is_to_free = false;
    }
}

void esi_tentative_keep(struct esi_process *self)
{
    tentative_end(self, true);
}

void esi_tentative_undo(struct esi_process *self, struct esi_message *first)
{
    tentative_end(self, false);
    for (struct esi_list *it = &first->in_list, *next; it != &self->memory; it = next) {
        struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        next = it->next;
        if (block->state == ESI_BLOCK_OWNED)
            tentative_free(self, block);
    }
}
