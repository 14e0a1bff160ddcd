/* log/pressure.h - back-pressure: the program's log calls wait while a handler's thread drains a full ring.
 *
 * A burst fills a ring faster than even a healthy disk takes it, so the calls must wait. But a server must not
 * run at the speed of its serial console, nor stop with a pipe that nobody reads. So the writer gets
 * esi_pressure_patience_ms for each 32 KiB. If it misses such a deadline, no call waits for it, and the full ring
 * drops events, until the writer has drained a quarter of the ring in that time, or has emptied it.
 *
 * `slot` is the index of a handler. The functions that take one are called under that handler's lock. */
#ifndef LOG_PRESSURE_H
#define LOG_PRESSURE_H

#include "log/ring.h"

enum { ESI_PRESSURE_SLOTS = 8, ESI_PRESSURE_BYTES = ESI_LOG_RING_BYTES / 8 * 5 };

/* Only tests change it. */
extern _Atomic(int64_t) esi_pressure_patience_ms;

/* How many slots are under pressure. */
extern _Atomic(int) esi_pressure_count;

/* Is any slot under pressure? relaxed: a hint, and the ring has room for the few calls that miss a change. */
static inline __attribute__((always_inline)) bool esi_pressure_is_on(void)
{
    return __builtin_expect(atomic_load_explicit(&esi_pressure_count, memory_order_relaxed), 0);
}

/* An event was added, and the ring has more than ESI_PRESSURE_BYTES. */
void esi_pressure_note_push(int slot, const struct esi_log_ring *ring);

/* An event was taken. True: call esi_pressure_wake() after the unlock. */
bool esi_pressure_note_take(int slot, const struct esi_log_ring *ring);

/* The ring was discarded. The waiters go on at their deadline. */
void esi_pressure_clear(int slot);

/* Wakes all waiters. Any thread. */
void esi_pressure_wake(void);

/* Waits until the rings have room, or their writers have missed the deadline. Any thread, outside the runtime. */
void esi_pressure_wait(void);

#endif
