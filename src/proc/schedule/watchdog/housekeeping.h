/* proc/schedule/watchdog/housekeeping.h - the periodic jobs that run on the watchdog's thread, because that is
 * awake while processes run. Only the watchdog calls these functions. */
#ifndef PROC_SCHEDULE_WATCHDOG_HOUSEKEEPING_H
#define PROC_SCHEDULE_WATCHDOG_HOUSEKEEPING_H

#include "proc/schedule/watchdog/decide.h"

enum esi_housekeeping_moment {
    ESI_BEFORE_CHECK = 1 << 0, /* of the workers */
    ESI_AFTER_CHECK = 1 << 1,
    ESI_DURING_SLEEP = 1 << 2, /* at `next_ns` */
};

struct esi_housekeeping {
    enum esi_housekeeping_moment moment;
    enum esi_watch_control control;
    uint64_t now_ns, lived_ns; /* of the last check */
    bool is_idle;              /* the check has found no work */
    bool is_about_to_sleep;    /* nor have several before it */
    /* written by the jobs */
    bool must_stay_awake;
    uint64_t next_ns; /* when a job is due even if no process runs, or ESI_NO_DEADLINE */
};

void esi_housekeeping_start(void);
void esi_housekeeping_stop(void);

/* Runs the jobs of `run->moment`. Each knows its own period. */
void esi_housekeeping_run(struct esi_housekeeping *run);

#endif
