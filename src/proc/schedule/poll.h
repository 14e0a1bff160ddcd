/* proc/schedule/poll.h - a scheduler reads the node's poller, and queues the processes whose descriptors are ready.
 *
 * One worker at a time is in the poller: esi_node.polling. If another one sleeps there, a second reader would take
 * away the events that must wake it, the interrupt too. Several workers may hand out their events at the same time. */
#ifndef PROC_SCHEDULE_POLL_H
#define PROC_SCHEDULE_POLL_H

#include "proc/schedule/worker.h"

/* Waits for events until `deadline_ns` (0: not at all), and returns their number. The holder, which no other worker
 * can meet in the poller. */
int esi_poll_until(struct esi_scheduler *s, uint64_t deadline_ns);

/* Reads the poller without waiting, and returns the number of events. -1: another worker is in the poller. The
 * holder. */
int esi_poll_now(struct esi_scheduler *s);

#endif
