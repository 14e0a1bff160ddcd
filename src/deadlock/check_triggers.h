/* deadlock/check_triggers.h - the checks that a node makes by itself. */
#ifndef DEADLOCK_CHECK_TRIGGERS_H
#define DEADLOCK_CHECK_TRIGGERS_H

/* Logs the proved cycles that were not logged before. Not in a process. */
void esi_deadlock_check(void);

/* Sets the hooks of proc/process/cycle.h. Once, before main(). */
void esi_deadlock_watch_register(void);

#endif
