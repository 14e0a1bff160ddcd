/* proc/schedule/no_thread.h - reports that a hand-over has found no thread for a scheduler. */
#ifndef PROC_SCHEDULE_NO_THREAD_H
#define PROC_SCHEDULE_NO_THREAD_H

enum esi_no_thread {
    ESI_NO_THREAD_NONE,
    ESI_NO_THREAD_SPARE_LIMIT, /* the node's own limit */
    ESI_NO_THREAD_REFUSED,     /* by the OS */
};

#define ESI_NO_THREAD_OS_LIMITS "RLIMIT_NPROC (ulimit -u), its cgroup's pids.max, or memory for a stack"

/* Forgets the failures of an earlier node. Call it before the watchdog starts. */
void esi_no_thread_reset(void);

/* A hand-over has failed. Logs that, at most once a minute for each cause. The watchdog, without a lock. */
void esi_no_thread_report(enum esi_no_thread cause);

/* Returns the cause of a failure within the last second. The watchdog repeats a hand-over at each tick, so that
 * lasts as long as a scheduler stands still. Any thread. */
enum esi_no_thread esi_no_thread_now(void);

#endif
