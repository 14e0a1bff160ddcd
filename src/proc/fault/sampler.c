/* sampler.c - the timers and the signal handler of sampler.h.
 *
 * A signal may arrive after its timer is deleted. So it names a sampler by its index in a static array. */
#include "proc/fault/sampler.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include "backtrace/search.h"
#include "platform/thread_clock.h"
#include "proc/fault/fault.h"

/* Enough for one profile of the most threads that a node can have, or for many at the default limit. */
enum { SAMPLERS_MAX = ESI_WORKERS_MAX, SAMPLES_MAX = 64 };

static struct esi_sampler {
    atomic_flag is_open;
    atomic_flag lock; /* guards the next three fields. The handler does not wait for it */
    pid_t tid;        /* 0: closed */
    int count;
    struct esi_sample *samples;
    _Atomic(int64_t) dropped;
    timer_t timer;
} samplers[SAMPLERS_MAX];

static void sampler_lock(struct esi_sampler *sampler)
{
    while (atomic_flag_test_and_set(&sampler->lock))
        sched_yield();
}

static void sampler_reset(struct esi_sampler *sampler, pid_t tid, struct esi_sample *samples)
{
    sampler_lock(sampler);
    free(sampler->samples);
    sampler->samples = samples;
    sampler->tid = tid;
    sampler->count = 0;
    sampler->dropped = 0;
    atomic_flag_clear(&sampler->lock);
}

struct esi_sampler *esi_sampler_open(pid_t tid, int64_t period_ns)
{
    int index = 0;
    while (index < SAMPLERS_MAX && atomic_flag_test_and_set(&samplers[index].is_open))
        index++;
    if (index == SAMPLERS_MAX) {
        errno = EAGAIN;
        return NULL;
    }
    struct esi_sampler *sampler = &samplers[index];
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID,
                             .sigev_signo = esi_fault_kill_signal(),
                             .sigev_value.sival_int = index,
                             ._sigev_un._tid = tid};
    struct esi_sample *samples = malloc(SAMPLES_MAX * sizeof *samples);
    if (!samples || timer_create(esi_thread_clock(tid), &event, &sampler->timer) != 0) {
        free(samples);
        atomic_flag_clear(&sampler->is_open);
        return NULL;
    }
    sampler_reset(sampler, tid, samples);
    const struct timespec period = {period_ns / (int64_t)ESI_NS_PER_S, period_ns % (int64_t)ESI_NS_PER_S};
    if (timer_settime(sampler->timer, 0, &(struct itimerspec){period, period}, NULL) != 0)
        esi_sampler_close(&sampler);
    return sampler;
}

bool esi_sampler_take(struct esi_sampler *sampler, struct esi_sample *out)
{
    if (atomic_flag_test_and_set(&sampler->lock))
        return false;
    const bool has_one = sampler->count > 0;
    if (has_one)
        *out = sampler->samples[--sampler->count];
    atomic_flag_clear(&sampler->lock);
    return has_one;
}

int64_t esi_sampler_close(struct esi_sampler **sampler)
{
    if (!*sampler)
        return 0;
    timer_delete((*sampler)->timer);
    const int64_t dropped = (*sampler)->dropped;
    sampler_reset(*sampler, 0, NULL);
    atomic_flag_clear(&(*sampler)->is_open);
    *sampler = NULL;
    return dropped;
}

/* In the runtime the thread may have left `p`, whose stack another thread then frees, with its descriptor. Two
 * stack pointers with less than a guard between them are on the same stack. */
static __attribute__((no_sanitize("thread"))) bool is_on_stack_of(const volatile struct esi_process *p,
                                                                  const struct esi_stack *stack, uintptr_t sp)
{
    const uintptr_t last = (uintptr_t)p->fiber.sp;
    const uintptr_t distance = sp < last ? last - sp : sp - last;
    return distance < ESI_STACK_GUARD && esi_stack_holds(stack, sp);
}

__attribute__((noinline, no_sanitize("thread"))) static void sample_fill(struct esi_sample *sample,
                                                                         const volatile struct esi_process *p,
                                                                         bool in_runtime, struct esi_frame at)
{
    const struct esi_stack *stack = p->fiber.stack;
    struct esi_backtrace *backtrace = &sample->backtrace;
    sample->id = p->id;
    sample->function = (const void *)p->function;
    backtrace->count = 0;
    if (!stack || (in_runtime && !is_on_stack_of(p, stack, at.sp)))
        return;
    const struct esi_stack_span span = {(uintptr_t)stack->low, (uintptr_t)stack->high};
    at = esi_frame_first(at, span);
    backtrace->count = esi_unwind(at, span, backtrace->pcs, ESI_BACKTRACE_MAX);
    for (int i = at.is_call ? 0 : 1; i < backtrace->count; i++)
        backtrace->pcs[i]--;
    for (int i = 0; i < backtrace->count; i++) {
        uintptr_t end;
        if (!esi_function_bounds(backtrace->pcs[i], &sample->starts[i], &end))
            sample->starts[i] = backtrace->pcs[i];
    }
}

void esi_sampler_on_signal(const siginfo_t *info, const void *context)
{
    struct esi_worker *w = esi_worker_self();
    const struct esi_process *p = w ? w->current : NULL;
    if (!p || (unsigned)info->si_value.sival_int >= SAMPLERS_MAX)
        return;
    struct esi_sampler *sampler = &samplers[info->si_value.sival_int];
    const int periods = 1 + info->si_overrun;
    if (atomic_flag_test_and_set(&sampler->lock)) {
        sampler->dropped += periods;
        return;
    }
    if (sampler->tid == w->tid && sampler->count < SAMPLES_MAX) {
        struct esi_sample *sample = &sampler->samples[sampler->count++];
        sample->periods = periods;
        sample_fill(sample, p, w->in_runtime, esi_frame_of_context(context));
    } else {
        sampler->dropped += periods;
    }
    atomic_flag_clear(&sampler->lock);
}
