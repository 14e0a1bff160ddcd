/* priority.c - sets the length of a thread's time slices by sched_setattr(2). */
#include "platform/priority.h"

#include <errno.h>
#include <sched.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

/* The short one is the least that the kernel accepts, and its default is at most 3 ms. A slightly longer slice is
 * enough, and a much longer one is worse: threads that were ready before must wait for its end (100 ms: up to
 * 90 ms for them). */
static const uint64_t lengths_ns[] = {
    [ESI_SLICES_USUAL] = 0,
    [ESI_SLICES_SHORT] = 100000,
    [ESI_SLICES_LONG] = 4000000,
};

/* The argument of sched_setattr(2): libc has had a name for it for a short time only. */
struct attributes {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns, deadline_ns, period_ns;
};

void esi_thread_set_slices(pid_t tid, enum esi_slices slices)
{
    struct attributes a = {.size = sizeof a, .policy = SCHED_OTHER, .runtime_ns = lengths_ns[slices]};
    const int error_before = errno;
    errno = 0;
    a.nice = getpriority(PRIO_PROCESS, (id_t)tid);
    if (errno == 0 && sched_getscheduler(tid) == SCHED_OTHER)
        (void)syscall(SYS_sched_setattr, tid, &a, 0); /* if refused, it runs as any other thread */
    errno = error_before;
}
