/* proc/schedule/watchdog/controls.h - lets a test force or forbid the background work of the watchdog.
 * tests/support/watchdog_controls.h waits until a change has taken effect. */
#ifndef PROC_SCHEDULE_WATCHDOG_CONTROLS_H
#define PROC_SCHEDULE_WATCHDOG_CONTROLS_H

#include "proc/schedule/watchdog/decide.h"

/* Any thread may use the fields. They keep their values from one node to the next. */
struct esi_watch_controls {
    /* Forced: a holder loses its scheduler as soon as two checks see the same turn. */
    _Atomic(enum esi_watch_control) handovers;
    /* Of the optional jobs of housekeeping.c. Forced: each is due at each check. */
    _Atomic(enum esi_watch_control) housekeeping;
    _Atomic(uint32_t) check_count; /* grows when the watchdog has read the fields above */
};
extern struct esi_watch_controls esi_watch_controls;

#endif
