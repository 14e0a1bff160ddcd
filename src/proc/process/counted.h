/* proc/process/counted.h - compares the counters of a process with what they count.
 *
 * For esi_check() alone: each function reads all that a process has. On behalf of `self`. */
#ifndef PROC_PROCESS_COUNTED_H
#define PROC_PROCESS_COUNTED_H

#include "proc/call/held.h"
#include "proc/process/process.h"

static inline int64_t esi_bytes_on(const struct esi_list *messages)
{
    int64_t bytes = 0;
    ESI_LIST_EACH(it, messages)
    {
        bytes += (int64_t)ESI_CONTAINER_OF(it, struct esi_message, in_list)->size_bytes;
    }
    return bytes;
}

/* Is memory_bytes the size of the control block, of the blocks that `self` owns and of the terms in its
 * mailbox and in its builders? A behaviour adds its own state. */
static inline bool esi_memory_is_counted(const struct esi_process *self)
{
    int64_t bytes =
        (int64_t)sizeof *self + esi_bytes_on(&self->memory) + esi_bytes_on(&self->mailbox.messages);
    bytes += self->extra ? self->extra->builder_bytes : 0;
    return self->has_behaviour ? bytes <= self->memory_bytes : bytes == self->memory_bytes;
}

/* Is answers_held the number of answers on the memory list? */
static inline bool esi_answers_are_counted(const struct esi_process *self)
{
    uint32_t count = 0;
    ESI_LIST_EACH(it, &self->memory)
    {
        const struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        count += block->state == ESI_BLOCK_OWNED && block->is_counted;
    }
    return count == (self->answers_held & ~ESI_HELD_TOLD);
}

static inline int32_t esi_attachments_of(const struct esi_process *self, uint64_t order)
{
    int32_t count = 0;
    struct esi_key key = {order - 1, UINT64_MAX};
    for (struct esi_map_node *node;
         (node = esi_map_next_after(&self->attachments, key)) && node->key.a == order; key = node->key)
        count++;
    return count;
}

/* Are the published numbers of links and monitors those of the attachments? A link that is being removed no
 * longer counts. */
static inline bool esi_attachments_are_counted(struct esi_process *self)
{
    return atomic_load_explicit(&self->links, memory_order_relaxed) <=
               esi_attachments_of(self, ESI_ATTACHMENT_LINK) &&
           atomic_load_explicit(&self->monitors, memory_order_relaxed) ==
               esi_attachments_of(self, ESI_ATTACHMENT_MONITORS) &&
           atomic_load_explicit(&self->monitored_by, memory_order_relaxed) ==
               esi_attachments_of(self, ESI_ATTACHMENT_MONITORED_BY);
}

#endif
