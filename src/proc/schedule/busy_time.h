/* proc/schedule/busy_time.h - measures the time in which schedulers have work. It uses the readings of the
 * clock that a scheduler makes anyway before and after it sleeps. */
#ifndef PROC_SCHEDULE_BUSY_TIME_H
#define PROC_SCHEDULE_BUSY_TIME_H

#include <stdbool.h>
#include <stdint.h>

/* The scheduler starts, as busy. */
void esi_busy_time_init(int scheduler, uint64_t now_ns);

/* The holder. */
void esi_busy_time_note(int scheduler, bool is_busy, uint64_t now_ns);

/* Returns the sum for all schedulers since the node's start. It falls only when it passes 2^63, which 64 busy
 * schedulers do in 4.6 years. Any thread, while the node runs. */
int64_t esi_busy_time_ns(void);

#endif
