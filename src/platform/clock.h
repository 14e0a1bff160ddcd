/* platform/clock.h - reads the time.
 *
 * Real world: CLOCK_MONOTONIC and CLOCK_REALTIME. Simulated world: a number that moves only when a test says
 * so. Timers are in base/wheel.h; waiting is in park.h and poller.h. */
#ifndef PLATFORM_CLOCK_H
#define PLATFORM_CLOCK_H

#include <stdint.h>

#define ESI_NS_PER_MS   INT64_C(1000000)
#define ESI_NS_PER_S    INT64_C(1000000000)
#define ESI_NO_DEADLINE UINT64_MAX /* for every deadline_ns of this module: wait for ever */

/* Returns nanoseconds since some point in the past; never goes back. Any thread, signal handlers too. */
uint64_t esi_clock_now_ns(void);

/* Returns nanoseconds since 1970 by the wall clock, which may jump: display it, do not calculate with it.
 * Simulated: 2026-01-01 00:00 UTC plus the virtual clock. Any thread. */
uint64_t esi_clock_wall_ns(void);

/* Simulated world only: sets the clock to `now_ns`, which must not be earlier than the current time. */
void esi_sim_clock_advance_to(uint64_t now_ns);

#endif
