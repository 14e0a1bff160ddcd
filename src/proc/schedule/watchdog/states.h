/* proc/schedule/watchdog/states.h - what the watchdog remembers of each worker. Only the watchdog calls these
 * functions. */
#ifndef PROC_SCHEDULE_WATCHDOG_STATES_H
#define PROC_SCHEDULE_WATCHDOG_STATES_H

#include "proc/schedule/watchdog/decide.h"
#include "proc/schedule/worker.h"

/* Forgets the workers of an earlier node. Call it before the watchdog's thread starts. */
void esi_watch_states_reset(void);

/* Returns the state for the present thread of `worker`. */
struct esi_watch_state *esi_watch_state_of(const struct esi_worker *worker);

/* Returns the last turn of `worker` that the watchdog has seen. */
static inline uint32_t esi_watch_seen_slice(const struct esi_worker *worker)
{
    return esi_watch_state_of(worker)->slice;
}

/* Returns when the watchdog first saw that turn, by a clock of its own. */
static inline uint64_t esi_watch_seen_since_ns(const struct esi_worker *worker)
{
    return esi_watch_state_of(worker)->slice_since_ns;
}

/* Returns for how long the watchdog has seen the present turn of `worker`. `lived_ns` is that clock. */
static inline uint64_t esi_watch_turn_age_ns(const struct esi_worker *worker, uint64_t lived_ns)
{
    const bool is_seen =
        esi_watch_seen_slice(worker) == atomic_load_explicit(&worker->slice, memory_order_relaxed);
    return is_seen ? lived_ns - esi_watch_seen_since_ns(worker) : 0;
}

#endif
