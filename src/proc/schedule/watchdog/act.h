/* proc/schedule/watchdog/act.h - carries out the plans of decide.h. */
#ifndef PROC_SCHEDULE_WATCHDOG_ACT_H
#define PROC_SCHEDULE_WATCHDOG_ACT_H

#include "proc/schedule/watchdog/sample.h"

/* The present check, and the later work that actions ask for. */
struct esi_watch_agenda {
    struct esi_watch_round round;
    uint64_t report_locks_at_ns; /* 0: no report is due */
    uint64_t check_stranded_at_ns;
};

/* Call it before the watchdog's thread starts. */
void esi_watch_act_init(uint64_t seed);

/* Carries out `actions`, and notes their results in the state of `subject` and in `agenda`. */
void esi_watch_act(struct esi_watch_subject *subject, unsigned actions, struct esi_watch_agenda *agenda);

/* Reports the waits for locks, if that is due. */
void esi_watch_report_locks(struct esi_watch_agenda *agenda);

/* Does any scheduler have a process that waits? One with an empty queue would steal it. */
bool esi_watch_some_process_waits(void);

#endif
