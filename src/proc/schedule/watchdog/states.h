/* proc/schedule/watchdog/states.h - what the watchdog remembers of each worker. Only the watchdog calls these
 * functions. */
#ifndef PROC_SCHEDULE_WATCHDOG_STATES_H
#define PROC_SCHEDULE_WATCHDOG_STATES_H

#include "proc/schedule/worker.h"

/* Returns the last turn of `worker` that the watchdog has seen. */
static inline uint32_t esi_watch_seen_slice(const struct esi_worker *worker)
{
    return worker->seen_slice;
}

/* Returns when the watchdog first saw that turn, by a clock of its own. */
static inline uint64_t esi_watch_seen_since_ns(const struct esi_worker *worker)
{
    return worker->seen_since_ns;
}

#endif
