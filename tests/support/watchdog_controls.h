/* tests/support/watchdog_controls.h - forces or forbids the handovers and the housekeeping of a real node.
 *
 * A test that counts threads, memory or allocations can forbid them, so that a stall of the machine does not
 * change its readings. While handovers are forbidden, a blocked process stalls its scheduler. Stress tests and
 * end-to-end tests leave the watchdog alone. */
#ifndef TESTS_SUPPORT_WATCHDOG_CONTROLS_H
#define TESTS_SUPPORT_WATCHDOG_CONTROLS_H

#include <unistd.h>
#include "proc/node/node.h"
#include "proc/schedule/watchdog/controls.h"

/* Returns when the watchdog has made `count` whole checks. It does not enter the runtime. */
static inline void watchdog_await_checks(uint32_t count)
{
    const uint32_t before = esi_watch_controls.check_count;
    while (esi_watch_controls.check_count - before <= count) {
        esi_watchdog_wake();
        usleep(100);
    }
}

/* Sets both controls, and returns when they are in effect. They outlast the node, so reset them. */
static inline void watchdog_control(enum esi_watch_control handovers, enum esi_watch_control housekeeping)
{
    esi_watch_controls.handovers = handovers;
    esi_watch_controls.housekeeping = housekeeping;
    watchdog_await_checks(1);
}

#endif
