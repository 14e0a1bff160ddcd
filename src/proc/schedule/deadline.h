/* proc/schedule/deadline.h - the deadlines that programs pass. */
#ifndef PROC_SCHEDULE_DEADLINE_H
#define PROC_SCHEDULE_DEADLINE_H

#include <stdint.h>

/* Converts a deadline to the form that the clock and the timer wheel use. Logs a warning if it is plainly a
 * duration. In the runtime, or in a thread outside it. */
uint64_t esi_deadline_convert(int64_t deadline_ns);

#endif
