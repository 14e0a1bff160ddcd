/* proc/schedule/watchdog/check.h - checks one worker: takes a sample, decides, and acts. */
#ifndef PROC_SCHEDULE_WATCHDOG_CHECK_H
#define PROC_SCHEDULE_WATCHDOG_CHECK_H

#include "proc/schedule/watchdog/act.h"

/* How often a worker must be checked. */
enum esi_watch_pace { ESI_PACE_NONE, ESI_PACE_SLOW, ESI_PACE_TICKS };

/* At a tick. */
enum esi_watch_pace esi_watch_check(struct esi_worker *worker, struct esi_watch_agenda *agenda);

/* Between two ticks, for the holder of a scheduler. */
void esi_watch_check_quickly(struct esi_worker *worker, struct esi_watch_agenda *agenda);

/* For a worker whose stranded process may be interrupted. Returns when its next check is due. */
uint64_t esi_watch_check_stranded(struct esi_worker *worker, struct esi_watch_agenda *agenda);

/* At a tick of real time beside a simulated world. */
void esi_watch_check_simulated(struct esi_worker *worker, struct esi_watch_agenda *agenda);

#endif
