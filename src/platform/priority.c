/* priority.c - lowers the priority of a thread that computes for long, and restores it. */
#include "platform/priority.h"

#include <errno.h>
#include <linux/capability.h>
#include <pthread.h>
#include <sched.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "platform/thread.h"

#define NICE_LOWERED     10
#define NICE_WORST       19
#define SHORT_STRETCH_NS 100000  /* the least that the kernel takes */
#define LONG_STRETCH_NS  4000000 /* the kernel's default is at most 3 ms */

static bool set_policy(pid_t tid, int policy)
{
    struct sched_param none = {.sched_priority = 0};
    return sched_setscheduler(tid, policy, &none) == 0;
}

/* The argument of sched_setattr(2): libc has had a name for it for a short time only. */
struct attributes {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns, deadline_ns, period_ns;
};

/* Sets how long the thread runs without interruption, if nothing else ends its time slice; 0: as any other
 * thread. From Linux 6.12 on, a thread that wakes up runs at once before one with longer slices, and not at
 * the end of the current slice. Older kernels ignore this. No code depends on it. A slightly longer slice is
 * enough, and a much longer one is worse: threads that were ready before must wait for its end (100 ms: up to
 * 90 ms for them). */
static void set_stretch(pid_t tid, int policy, int nice, uint64_t stretch_ns)
{
    struct attributes a = {
        .size = sizeof a, .policy = (uint32_t)policy, .nice = nice, .runtime_ns = stretch_ns};
    (void)syscall(SYS_sched_setattr, tid, &a, 0); /* if refused, it runs as any other thread */
}

void esi_thread_set_short_slices(bool are_short)
{
    if (sched_getscheduler(0) == SCHED_OTHER)
        set_stretch(0, SCHED_OTHER, getpriority(PRIO_PROCESS, 0), are_short ? SHORT_STRETCH_NS : 0);
}

/* Runs in a thread of its own, which then ends: can a raised nice value be lowered again? */
static void *try_to_come_back(void *may_come_back)
{
    id_t self = (id_t)esi_thread_id();
    int nice = getpriority(PRIO_PROCESS, self);
    *(bool *)may_come_back =
        setpriority(PRIO_PROCESS, self, nice + 1) == 0 && setpriority(PRIO_PROCESS, self, nice) == 0;
    return may_come_back;
}

/* Only the kernel knows what a capability allows in this container, so this asks it, once. */
static void find_out_whether_nice_comes_back(bool *may_come_back)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, try_to_come_back, may_come_back) == 0)
        pthread_join(thread, NULL);
}

/* Does this OS process have CAP_SYS_NICE, or an RLIMIT_NICE that allows `nice`? It may have given them up
 * since the start. */
static bool has_right_to(int nice)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{0}};
    struct rlimit limit = {0};
    if (syscall(SYS_capget, &header, sets) == 0 && (sets[0].effective & 1u << CAP_SYS_NICE))
        return true;
    return getrlimit(RLIMIT_NICE, &limit) == 0 && limit.rlim_cur >= (rlim_t)(20 - nice);
}

static bool comes_back_to(int nice)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the two below */
    static bool is_known, may_come_back;
    pthread_mutex_lock(&lock);
    if (!is_known)
        find_out_whether_nice_comes_back(&may_come_back);
    is_known = true;
    bool does = may_come_back && has_right_to(nice);
    pthread_mutex_unlock(&lock);
    return does;
}

/* The nice value changes only if it can be restored. SCHED_BATCH alone gives way a little, and needs no
 * permission to be left. */
bool esi_thread_lower_priority(pid_t tid, struct esi_thread_priority *before)
{
    int error_before = errno;
    errno = 0;
    int nice = getpriority(PRIO_PROCESS, (id_t)tid);
    bool known = errno == 0;
    int policy = sched_getscheduler(tid);
    *before = (struct esi_thread_priority){.policy = policy, .nice = nice};
    if (known && policy == SCHED_OTHER && set_policy(tid, SCHED_BATCH)) {
        int lower = nice + NICE_LOWERED > NICE_WORST ? NICE_WORST : nice + NICE_LOWERED;
        if (!comes_back_to(nice) || setpriority(PRIO_PROCESS, (id_t)tid, lower) != 0)
            lower = nice;
        set_stretch(tid, SCHED_BATCH, lower, LONG_STRETCH_NS);
        before->is_lowered = true;
    }
    errno = error_before;
    return before->is_lowered;
}

bool esi_thread_restore_priority(pid_t tid, const struct esi_thread_priority *before)
{
    if (!before->is_lowered)
        return true;
    int error_before = errno;
    bool nice_is_back = getpriority(PRIO_PROCESS, (id_t)tid) == before->nice ||
                        setpriority(PRIO_PROCESS, (id_t)tid, before->nice) == 0;
    bool policy_is_back = set_policy(tid, before->policy);
    set_stretch(tid, before->policy, getpriority(PRIO_PROCESS, (id_t)tid), 0);
    errno = error_before;
    return nice_is_back && policy_is_back;
}
