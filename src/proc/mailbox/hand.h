/* proc/mailbox/hand.h - messages that left the mailbox for the process's code: they are on its memory list.
 * Inline, because each receive uses it. */
#ifndef PROC_MAILBOX_HAND_H
#define PROC_MAILBOX_HAND_H

#include "proc/mailbox/block.h"

static inline void esi_message_hold(struct esi_process *self, struct esi_message *message)
{
    esi_check(!message->is_counted); /* it has left the mailbox */
    esi_block_become(message, ESI_BLOCK_HELD);
    esi_list_push_front(&self->memory, &message->in_list); /* for esi_receives_abandon() */
}

static inline void esi_message_take_off(struct esi_process *self, struct esi_message *message)
{
    esi_list_remove(&message->in_list);
    self->memory_bytes -= (int64_t)message->size_bytes;
}

static inline void esi_message_release(struct esi_process *self, struct esi_message *message)
{
    esi_message_take_off(self, message);
    esi_message_end_here(message);
}

/* Removes the tuple form from a message in hand and returns it; NULL: there is none. */
static inline struct esi_message *esi_hand_take_tuple(struct esi_message *message)
{
    struct esi_message *tuple = message->is_typed ? message->tuple : NULL;
    message->kind = NULL;
    return tuple;
}

/* A jump leaves the blocks of the receives that `self` began after `receive_count` others (receive.c). Their frames
 * lie above `sp`. The process itself, in the runtime. */
void esi_receives_abandon(struct esi_process *self, uint32_t receive_count, uintptr_t sp);

#endif
