/* proc/schedule/active_time.h - a clock that stands while the whole program is paused.
 *
 * SIGSTOP, a frozen cgroup and a debugger stop all threads, and the monotonic clock goes on. A verdict about
 * a process or a version must not count that time. Timers, leases and the timeouts of calls do count it; for
 * the timeouts, debugger.c has an exception.
 *
 * A pause shows in that the watchdog does not wake up when it is due. Whichever thread reads this clock first
 * notices that. Up to ESI_PAUSE_COUNTED_NS of each pause still count. The watchdog of an idle node sleeps, so
 * there a pause is noticed only for some seconds after a reading, or during esi_active_watch(). In a simulated
 * world this is the world's clock. Any thread may call these functions. */
#ifndef PROC_SCHEDULE_ACTIVE_TIME_H
#define PROC_SCHEDULE_ACTIVE_TIME_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_PAUSE_COUNTED_NS = 350000000 };

int64_t esi_active_now_ns(void);

/* Has pauses noticed for at least `time_ms` from now. Call from: a process. */
void esi_active_watch(int64_t time_ms);

/* Returns the monotonic time at which the last pause ended; 0: there was none. */
uint64_t esi_pause_end_ns(void);

/* Has a pause ended within the last `time_ms`? */
bool esi_pause_ended_within(int64_t time_ms);

/* May a timeout that expires now be due to a pause? That is so for as long after a pause as it has lasted, and
 * for at most 5 s. */
bool esi_pause_is_recent(void);

/* The watchdog is about to sleep until `wake_ns`, which may be ESI_NO_DEADLINE. Returns the time at which it
 * must wake up and call this again, or esi_active_suspend(). */
uint64_t esi_active_promise(uint64_t wake_ns);

/* Another thread is about to wake the watchdog. So a pause is noticed even if it begins before the watchdog
 * runs. */
void esi_active_rouse(void);

/* The watchdog has ended. */
void esi_active_suspend(void);

#endif
