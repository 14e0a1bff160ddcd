/* platform/priority.h - sets how the kernel schedules a thread: its policy, and the length of its time
 * slices.
 *
 * From Linux 6.12 on, a thread that wakes up preempts one with longer slices. That changes no thread's share of the
 * processor. Older kernels ignore the request, and no code depends on it. */
#ifndef PLATFORM_PRIORITY_H
#define PLATFORM_PRIORITY_H

#include <stdbool.h>
#include <sys/types.h>

enum esi_slices {
    ESI_SLICES_USUAL,
    ESI_SLICES_SHORT, /* it gets a core sooner */
    ESI_SLICES_LONG,  /* others get its core sooner */
};

/* Sets them for the thread `tid` of this OS process (0: the caller), if its policy is SCHED_OTHER. Threads and programs
 * that it starts inherit them. Any thread. */
void esi_thread_set_slices(pid_t tid, enum esi_slices slices);

/* A new thread inherits the policy and the priority of its creator, which may be a process that has changed
 * them for itself. So the runtime's threads take them from a *model*, a thread that never runs the program's
 * code. The model also follows `chrt -a` and `renice`. 0: there is none. Any thread. */
void esi_thread_set_model(pid_t tid);

/* Gives the calling thread the policy, the priority and the nice value of the model, as far as the kernel
 * allows. Under a seccomp filter, a model with a real-time policy is not followed. */
void esi_thread_follow_model(void);

/* Is the policy of the thread `tid` SCHED_FIFO or SCHED_RR? */
bool esi_thread_is_real_time(pid_t tid);

#endif
