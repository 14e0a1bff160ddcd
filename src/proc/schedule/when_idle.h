/* proc/schedule/when_idle.h - signals that are sent when their scheduler has nothing else to run.
 *
 * A process uses one to postpone work that gets cheaper the more of it has accumulated, and needs no stack meanwhile.
 * A timer would delay that work on an idle node too, and a low priority still runs once in eight turns.
 *
 * The process may also *rest*: when it has handled its messages, it does not go to sleep, but stays with its signal. Senders
 * take it for awake, and do not schedule it. It then handles all that has arrived in one turn, and its memory is fetched
 * into the cache only once.
 *
 * Each scheduler has one queue, oldest first. Only its holder uses it, so it needs no lock.
 * I1  A scheduler does not sleep while its queue has a signal.
 * I2  A busy scheduler checks the deadline whenever it checks its timers.
 * I3  A process that rests is in no run queue, and only the release of its signal puts it into one. */
#ifndef PROC_SCHEDULE_WHEN_IDLE_H
#define PROC_SCHEDULE_WHEN_IDLE_H

#include "proc/mailbox/message.h"

/* The longest wait of a signal. It covers a burst of tens of thousands of messages. */
enum { ESI_WHEN_IDLE_NS = 20000000 };

/* The payload that such a signal needs. */
enum { ESI_WHEN_IDLE_BYTES = 2 * sizeof(uint64_t) };

/* Takes `signal`, which is for the caller, and whose fields `to` and `kind` are set. A caller without a scheduler sends it
 * immediately. Only a process that waits without a stack can rest. In the runtime. */
void esi_when_idle_send(struct esi_message *signal, bool may_rest);

/* ---- for the holder of the scheduler ---- */

struct esi_process;
struct esi_scheduler;

/* Lets `p` rest, which has left its stack and would go to sleep. False: it has not asked for that. */
bool esi_when_idle_rest(struct esi_scheduler *scheduler, struct esi_process *p);

/* Sends the oldest few signals, since no process is runnable. False: there was none. */
bool esi_when_idle_release(struct esi_scheduler *scheduler);

/* Sends those that have waited for ESI_WHEN_IDLE_NS. */
void esi_when_idle_expire(struct esi_scheduler *scheduler, uint64_t now_ns);

/* Frees the rest, when the node has stopped. */
void esi_when_idle_fini(struct esi_scheduler *scheduler);

#endif
