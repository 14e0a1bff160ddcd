/* proc/fault/sampler.h - samples the stacks of the processes that a worker thread runs.
 *
 * A timer on the thread's processor time sends the signal. So a blocked thread gets none, and its system call
 * does not fail with EINTR. The kernel checks such timers at its tick, and raises the signal on the way back
 * to user code (CONFIG_POSIX_CPU_TIMERS_TASK_WORK). */
#ifndef PROC_FAULT_SAMPLER_H
#define PROC_FAULT_SAMPLER_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { ESI_BACKTRACE_MAX = 64 };

/* Innermost first. Each address lies within its instruction: it is not a return address. */
struct esi_backtrace {
    int count;
    uintptr_t pcs[ESI_BACKTRACE_MAX];
};

struct esi_sample {
    uint64_t id;                         /* of the process */
    int periods;                         /* how many periods of the timer it stands for */
    const void *function;                /* with which the process was spawned */
    struct esi_backtrace backtrace;      /* empty: the thread was between two stacks */
    uintptr_t starts[ESI_BACKTRACE_MAX]; /* of its functions; later their module may be unloaded */
};

/* NULL, with errno: the thread has ended, or there is no memory or no timer. Any thread but `tid`. */
struct esi_sampler *esi_sampler_open(pid_t tid, int64_t period_ns);

/* False: there is no sample now. */
bool esi_sampler_take(struct esi_sampler *sampler, struct esi_sample *out);

/* Returns the number of periods whose samples were dropped. `*sampler` may be NULL. */
int64_t esi_sampler_close(struct esi_sampler **sampler);

/* Handles the runtime's signal if its code is SI_TIMER. Async-signal-safe. */
void esi_sampler_on_signal(const siginfo_t *info, const void *context);

#endif
