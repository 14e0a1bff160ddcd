/* chan/misuse.h - ends a process that uses a channel wrongly, and logs the cause. The caller holds no
 * lock. */
#ifndef CHAN_MISUSE_H
#define CHAN_MISUSE_H

#include "chan/chan.h"
#include "proc/process/misuse.h"

/* Ends `self` with not_owner: it has used `end`, on which another process waits. */
ES_NORETURN void esi_misuse_not_owner(struct esi_process *self, int end);

/* `self` has sent, and found the channel of `generation` closed. If the exit of another sender was the cause, frees the
 * `payload` of `value`, and ends `self` with not_owner. */
void esi_misuse_check_late_sender(struct esi_process *self, struct esi_chan *chan, uint16_t generation,
                                  struct esi_payload payload, void *value);

/* `self` has used `end`, and found the channel of `generation` closed. If the exit of another user of that
 * end was the cause, logs this once. The process goes on. */
void esi_misuse_explain_closed(const struct esi_process *self, struct esi_chan *chan, uint16_t generation,
                               int end);

/* As esi_enter(), for a public function that gets a channel, an end or a barrier. With anything else the
 * caller ends with {badarg, Function}. */
struct esi_process *esi_chan_enter(const void *handle, const char *function);

#endif
