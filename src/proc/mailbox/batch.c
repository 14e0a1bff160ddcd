/* batch.c - sends the messages that one process has at hand together: see batch.h. */
#include "proc/mailbox/batch.h"

#include "proc/mailbox/send.h"
#include "proc/process/memory.h"
#include "proc/schedule/placement.h"
#include "proc/schedule/schedule.h"

/* Returns the process `to` if its messages need no check one by one; else NULL. relaxed: as in
 * esi_send_block(). */
static struct esi_process *batch_plain_receiver(uint64_t to)
{
    struct esi_process *p = esi_process_slot(to);
    const bool is_plain =
        p && esi_process_is(p, to) &&
        !(atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAGS_HEEDED_BY_SENDERS);
    return is_plain ? p : NULL;
}

/* Pushes `count` messages into the inbox of `p`. Frees them if `p` has ended. Out of line, since
 * it reads a thread-local and its callers wait. */
static __attribute__((noinline)) void batch_push(struct esi_process *p, const struct esi_batched *messages,
                                                 int count)
{
    for (int i = 0; i < count; i++) {
        messages[i].block->to = messages[i].to;
        messages[i].block->next = i > 0 ? messages[i - 1].block : NULL;
    }
    switch (esi_inbox_push_chain(&p->inbox, messages[count - 1].block, messages[0].block)) {
    case ESI_PUSH_CLOSED:
        for (int i = 0; i < count; i++)
            esi_message_free(messages[i].block);
        break;
    case ESI_PUSH_WAKE:
        esi_make_runnable(p, true);
        break;
    case ESI_PUSH_DONE:
        esi_placement_note_receiver(p);
        break;
    }
}

/* Sends `count` messages that have the same receiver. */
static void batch_send_row(struct esi_process *self, const struct esi_batched *messages, int count)
{
    struct esi_process *p = count > 1 ? batch_plain_receiver(messages->to) : NULL;
    if (p) {
        batch_push(p, messages, count);
        return;
    }
    for (int i = 0; i < count; i++)
        esi_send_untraced(self, messages[i].to, messages[i].block);
}

void esi_batch_send(struct esi_process *self, struct esi_batch *batch)
{
    const struct esi_batched *messages = batch->messages;
    const int count = batch->count;
    batch->count = 0;
    for (int i = 0; i < count; i++) {
        esi_memory_unhang(self, messages[i].block);
        esi_block_become(messages[i].block, ESI_BLOCK_SENT);
    }
    esi_woken_gather();
    for (int first = 0, end = 0; first < count; first = end) {
        while (end < count && messages[end].to == messages[first].to)
            end++;
        batch_send_row(self, messages + first, end - first);
    }
    esi_woken_queue();
    esi_charge(self, count * ESI_REDUCTIONS_A_SEND);
}

void esi_batch_add(struct esi_process *self, struct esi_batch *batch, uint64_t to, struct esi_message *block)
{
    esi_memory_hang(self, block);
    batch->messages[batch->count++] = (struct esi_batched){to, block};
    /* A receiver that is behind must be able to end the sender's turn after any message. */
    if (batch->count == ESI_BATCH_MOST || !batch_plain_receiver(to))
        esi_batch_send(self, batch);
}
