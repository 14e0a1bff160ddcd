/* platform/priority.h - lowers the priority of a thread that computes for long, and restores it. */
#ifndef PLATFORM_PRIORITY_H
#define PLATFORM_PRIORITY_H

#include <stdbool.h>
#include <sys/types.h>

/* The scheduling of a thread before its priority was lowered. */
struct esi_thread_priority {
    int policy, nice;
    bool is_lowered;
};

/* Makes the thread `tid` of this OS process give way to others: SCHED_BATCH, long time slices, and a nice
 * value higher by 10 where the OS allows it to be restored (CAP_SYS_NICE or RLIMIT_NICE). True if it worked.
 * `*before` is for esi_thread_restore_priority(), also if it did not. Any thread. */
bool esi_thread_lower_priority(pid_t tid, struct esi_thread_priority *before);

/* Restores the priority. False: the OS refused, because the OS process has given up the right to it since.
 * Any thread. */
bool esi_thread_restore_priority(pid_t tid, const struct esi_thread_priority *before);

/* Gives the calling thread the shortest time slices, or the usual ones again. With short ones it gets a core
 * sooner (Linux 6.12), and no larger share of it. Threads and programs that it starts inherit them. */
void esi_thread_set_short_slices(bool are_short);

#endif
