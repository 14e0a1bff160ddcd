/* proc/mailbox/send.h - sends a finished block. Other code uses es_send(). */
#ifndef PROC_MAILBOX_SEND_H
#define PROC_MAILBOX_SEND_H

#include "proc/process/process.h"

/* A message costs its sender more than its receiver, which pays one reduction to take it from the inbox and
 * one to receive it. So a process that only sends has shorter turns than its receiver needs to keep up, and
 * the mailbox between them stays as short as one turn. */
enum { ESI_REDUCTIONS_A_SEND = 4 };

/* With one of these flags of the receiver, esi_send_block() decides about each message. */
#define ESI_FLAGS_HEEDED_BY_SENDERS (ESI_FLAG_LIMITED | ESI_FLAG_BEHIND | ESI_FLAG_PROXY)

/* Sends `message`, a block for user code, to the local process with the id `to`, within its message limit.
 * Takes ownership of the block. `self` is NULL in a thread that is no process. In the runtime. */
void esi_send_block(struct esi_process *self, uint64_t to, struct esi_message *message);

/* As esi_send_block(), for a message that has passed a probe already. */
void esi_send_untraced(struct esi_process *self, uint64_t to, struct esi_message *message);

/* As esi_send_block(), but outside the message limit: for messages that the receiver asked for and so limits
 * itself. In the runtime, any thread. */
void esi_send_uncounted(uint64_t to, struct esi_message *message);

/* Is `to` a process of another node: a pid, or {Name, Node}? Any thread. */
bool esi_is_remote(es_term to);

/* Returns the process that `to` means, if that is a pid, a local name or ES_VIA(); otherwise ES_NO_PID. Any
 * thread, outside the runtime. */
es_pid esi_receiver_pid(es_term to);

/* Sends `block` to the alias `alias` of the local process `to`. The block's first word is free for this
 * function. `has_priority`: see es_send_priority(). In the runtime, any thread. */
void esi_send_to_alias(uint64_t to, uint64_t alias, struct esi_message *block, bool has_priority);

/* es_send(to, {Tag, Message}) with one copy of `message`. Any thread. */
es_err esi_send_tagged(es_pid to, es_atom tag, es_term message);

#endif
