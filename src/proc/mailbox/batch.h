/* proc/mailbox/batch.h - messages that one process has at hand together, and sends in one step.
 *
 * Messages in a row to one receiver move the line of its inbox once, not once each. The receivers that wake
 * up reach the run queue together. The order of the messages stays. es_send() cannot do this, since its
 * caller may compute for long before it sends again. */
#ifndef PROC_MAILBOX_BATCH_H
#define PROC_MAILBOX_BATCH_H

#include <stdint.h>

struct esi_message;
struct esi_process;

enum { ESI_BATCH_MOST = 32 };

/* All zero: empty. The blocks belong to the process until it sends them, so they are freed if it ends. */
struct esi_batch {
    int count;
    struct esi_batched {
        uint64_t to;
        struct esi_message *block;
    } messages[ESI_BATCH_MOST];
};

/* Takes `block`, a message for the local process with the id `to`. Sends the batch if that fills it, or if
 * the receiver has a limit or is far behind. The process itself, in the runtime. */
void esi_batch_add(struct esi_process *self, struct esi_batch *batch, uint64_t to, struct esi_message *block);

/* Sends each message as esi_send_block() does, and charges them to `self`, which may yield. The caller does
 * this before it waits, and before it sends anything that must not overtake them. The process itself, in the
 * runtime. */
void esi_batch_send(struct esi_process *self, struct esi_batch *batch);

#endif
