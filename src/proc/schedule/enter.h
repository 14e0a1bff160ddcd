/* proc/schedule/enter.h - entering and leaving the runtime, inline, for the few functions that are called for
 * each message.
 *
 * All others call esi_enter() and esi_leave(), which do the same out of line. */
#ifndef PROC_SCHEDULE_ENTER_H
#define PROC_SCHEDULE_ENTER_H

#include "platform/barrier.h"
#include "platform/random.h"
#include "proc/schedule/worker.h"

/* Returns the calling worker thread, loaded again at each call. A compiler may keep the address of a
 * thread-local variable over a call that returns on another thread. The assembly hides that this is a
 * thread-local variable. */
static inline __attribute__((always_inline)) struct esi_worker *esi_worker_now(void)
{
#if defined(__x86_64__) && !defined(__ILP32__)
    struct esi_worker *worker;
    __asm__ volatile("movq esi_this_worker@gottpoff(%%rip), %0\n\tmovq %%fs:(%0), %0"
                     : "=r"(worker)
                     :
                     : "memory");
    return worker;
#else
    return esi_worker_self();
#endif
}

/* Handles the case that the watchdog took this thread's scheduler away, or is about to, or that the
 * process counts as ended. */
struct esi_process *esi_enter_lost(struct esi_worker *worker, struct esi_process *self);

static inline __attribute__((always_inline)) struct esi_process *esi_enter_here(void)
{
    struct esi_worker *w = esi_worker_now();
    if (!w)
        return NULL;
    struct esi_process *self = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (!self)
        return NULL;
    /* relaxed, with the light half of the barrier: either the watchdog sees that this thread is in the
     * runtime, or this thread sees that it is lost. acquire: if the watchdog found that this thread keeps
     * its scheduler after all, this thread sees what the watchdog did with the scheduler meanwhile
     * (open_to_others() in worker_threads.c). */
    atomic_store_explicit(&w->in_runtime, 1, memory_order_relaxed);
    esi_asymmetric_light();
    if (__builtin_expect(atomic_load_explicit(&w->lost, memory_order_acquire) != ESI_LOST_NOT, 0))
        return esi_enter_lost(w, self);
    return self;
}

/* For a process only: a thread that is not a process has nothing to leave. */
static inline __attribute__((always_inline)) void esi_leave_here(void)
{
    /* release: what this thread did in the runtime is done before another thread may treat it as running
     * user code. */
    atomic_store_explicit(&esi_worker_now()->in_runtime, 0, memory_order_release);
}

/* Returns the index of the calling process's scheduler, or ESI_NO_SCHEDULER. In the runtime. */
static inline __attribute__((always_inline)) int esi_scheduler_index_here(void)
{
    const struct esi_scheduler *scheduler = esi_worker_now()->scheduler;
    return __builtin_expect(scheduler != NULL, 1) ? scheduler->index : ESI_NO_SCHEDULER;
}

static inline int esi_scheduler_count(void)
{
    return esi_node.scheduler_count;
}

/* As esi_random_u64(), but faster. The process itself, in the runtime. */
static inline uint64_t esi_random_here(void)
{
    struct esi_scheduler *scheduler = esi_worker_now()->scheduler;
    return scheduler ? esi_random_next(&scheduler->random) : esi_random_u64();
}

/* Would a yield run other processes on this thread, and at most `count_max` from the queue? The process itself, in
 * the runtime. relaxed: the length is a hint. */
static inline bool esi_yield_is_short(int32_t count_max)
{
    const struct esi_worker *w = esi_worker_now();
    if (!w->scheduler)
        return false;
    const int32_t count = atomic_load_explicit(&w->scheduler->runq.length, memory_order_relaxed);
    if (count > count_max || (count == 0 && !w->scheduler->next))
        return false;
    return !w->use.lock_count; /* the holder of a lock would keep the thread */
}

#endif
