/* platform/priority.h - sets the length of a thread's time slices in the kernel.
 *
 * From Linux 6.12 on, a thread that wakes up preempts one with longer slices. That changes no thread's share of the
 * processor. Older kernels ignore the request, and no code depends on it. */
#ifndef PLATFORM_PRIORITY_H
#define PLATFORM_PRIORITY_H

#include <sys/types.h>

enum esi_slices {
    ESI_SLICES_USUAL,
    ESI_SLICES_SHORT, /* it gets a core sooner */
    ESI_SLICES_LONG,  /* others get its core sooner */
};

/* Sets them for the thread `tid` of this OS process (0: the caller), if its policy is SCHED_OTHER. Threads and programs
 * that it starts inherit them. Any thread. */
void esi_thread_set_slices(pid_t tid, enum esi_slices slices);

#endif
