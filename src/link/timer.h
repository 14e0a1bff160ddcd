/* link/timer.h - timers that send messages, for the rest of the runtime. The public half is in
 * engset/link.h. */
#ifndef LINK_TIMER_H
#define LINK_TIMER_H

#include "proc/process/process.h"

/* Sends the message of a timer of this module that is due. The timer is already off its wheel, whose lock is
 * held. */
void esi_timer_send(struct esi_timer *timer);

/* As es_send_after() to the caller itself, but returns ES_ENOMEM when there is no memory. Process only. */
ES_CHECKED es_err esi_remind_try(int64_t time_ms, es_literal message, es_ref *out);

/* Is a timer pending whose message is for the pid of `self`? Call in the runtime. */
bool esi_timers_exist_for(const struct esi_process *self);

/* `self` ends: removes the timers whose messages are for it. */
void esi_timers_forget(struct esi_process *self);

/* The node goes down: removes the remaining timers, those to names. */
void esi_timers_forget_all(void);

/* Returns the number of pending timers. Call in the runtime, or after esi_outside_enter(). */
int64_t esi_timers_count(void);

/* See esi_node_hooks.trim. */
bool esi_timers_trim(void);

#endif
