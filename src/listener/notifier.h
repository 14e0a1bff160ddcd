/* listener/notifier.h - turns the events of a descriptor into a message, so that a process can wait for them
 * between two messages, without a stack.
 *
 * The process arms the notifier, and then tries its system calls. The next event sends the message and disarms
 * it. Arming allocates the message, so an event needs no memory. All functions run in that process, outside the
 * runtime; without memory it ends with system_limit. */
#ifndef LISTENER_NOTIFIER_H
#define LISTENER_NOTIFIER_H

#include "port/descriptor.h"

struct esi_notifier;

/* Makes the caller's only notifier, which ends with the caller. It is not armed, and watches nothing. */
struct esi_notifier *esi_notifier_open(int fd, void *context);

/* Returns the `context` of the caller's notifier. NULL: it has none. Any thread. */
void *esi_notifier_context(void);
void *esi_notifier_context_of(struct esi_process *p); /* in the runtime, which holds `p` */

/* Changes the descriptor of a notifier that watches nothing. */
void esi_notifier_move(struct esi_notifier *n, int fd);

void esi_notifier_watch(struct esi_notifier *n, enum esi_direction direction, bool is_wanted);
void esi_notifier_arm(struct esi_notifier *n);

/* True: a message will come. False: the last one is sent. */
bool esi_notifier_is_armed(struct esi_notifier *n);

/* Sends `message` to `receiver` once, when the descriptor's peer seems to have closed, whatever the caller does then. */
void esi_notifier_report_hangup(struct esi_notifier *n, es_pid receiver, es_term message);

/* Has the effect of an event. */
void esi_notifier_fire(struct esi_notifier *n);

/* Sends one more message after `time_ms`, whether the notifier is armed or not. Returns its timer. */
es_ref esi_notifier_remind(int64_t time_ms);

/* The message that a notifier sends. */
es_term esi_notification(void);
bool esi_is_notification(es_term message);

#endif
