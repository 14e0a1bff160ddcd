/* platform/thread_clock.h - the processor time of a thread of this OS process. */
#ifndef PLATFORM_THREAD_CLOCK_H
#define PLATFORM_THREAD_CLOCK_H

#include <sys/types.h>
#include <time.h>
#include "platform/clock.h"

/* As pthread_getcpuclockid() computes it from a pthread_t. */
static inline clockid_t esi_thread_clock(pid_t tid)
{
    return (clockid_t)(~(unsigned)tid << 3 | 6);
}

/* -1: the thread has ended, or the kernel does not tell it. */
static inline int64_t esi_thread_cpu_ns(pid_t tid)
{
    struct timespec used;
    if (clock_gettime(esi_thread_clock(tid), &used) != 0)
        return -1;
    return used.tv_sec * (int64_t)ESI_NS_PER_S + used.tv_nsec;
}

#endif
