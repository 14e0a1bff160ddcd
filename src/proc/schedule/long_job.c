/* proc/schedule/long_job.c - measures the jobs of threads without a scheduler, and keeps the credit of their processes. */
#include "proc/schedule/long_job.h"

#include <sys/param.h>
#include "base/assert.h"
#include "platform/priority.h"
#include "platform/thread_clock.h"
#include "proc/node/node.h"
#include "proc/process/end_state.h"
#include "proc/schedule/idle_workers.h"

enum {
    LONG_JOB_NS = 4000000, /* of processor time */
    CREDIT_MAX = 31,
    WAIT_COST = 8, /* a runtime call costs 1 */
};

/* Under `handover`. A thread that wakes up with a scheduler preempts one with long slices. */
static void job_measure_from(struct esi_worker *w, uint64_t since_ns)
{
    w->job_since_ns = since_ns;
    if (w->has_long_slices)
        return;
    esi_thread_set_slices(w->tid, ESI_SLICES_LONG);
    w->has_long_slices = true;
    atomic_fetch_add_explicit(&esi_node.long_job_count, 1, memory_order_relaxed);
}

void esi_long_job_notice(struct esi_worker *w, uint64_t since_ns)
{
    pthread_mutex_lock(&w->handover);
    if (atomic_load_explicit(&w->lost, memory_order_relaxed) == ESI_LOST_SCHEDULER && !w->job_since_ns)
        job_measure_from(w, since_ns);
    pthread_mutex_unlock(&w->handover);
}

/* 0 where the kernel does not report it. No job is then long. */
static uint64_t worker_used_ns(const struct esi_worker *w)
{
    const int64_t used_ns = esi_thread_cpu_ns(w->tid);
    return (uint64_t)MAX(used_ns, 0);
}

void esi_long_job_begin(struct esi_worker *w)
{
    esi_assert(!w->scheduler);
    pthread_mutex_lock(&w->handover);
    atomic_store_explicit(&w->lost, ESI_LOST_SCHEDULER, memory_order_relaxed);
    job_measure_from(w, worker_used_ns(w));
    pthread_mutex_unlock(&w->handover);
}

/* Ends the current job of `w`, and begins the next one if `self` still has credit. */
static void job_account(struct esi_worker *w, struct esi_process *self)
{
    pthread_mutex_lock(&w->handover);
    const uint64_t used_ns = w->job_since_ns ? worker_used_ns(w) : 0;
    if (used_ns >= w->job_since_ns + LONG_JOB_NS)
        self->long_job_credit = CREDIT_MAX;
    else if (self->long_job_credit > 0)
        self->long_job_credit--;
    w->job_since_ns = self->long_job_credit > 0 ? used_ns : 0;
    pthread_mutex_unlock(&w->handover);
}

/* Signals are handled, and an exit is carried out, by a worker with a scheduler. `spare_count` threads would then be in
 * use; half of the limit remains for processes that block. relaxed: a signal that is missed here is seen at the next call. */
static bool job_may_run_alone(const struct esi_process *p, int32_t spare_count)
{
    if (esi_process_is_doomed(p) || p->suspend_count || p->taken || p->turning)
        return false;
    if (esi_process_has_exit_signal(p))
        return false;
    if (atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_SIGNALS)
        return false;
    return spare_count <= esi_node_options.spare_thread_limit / 2;
}

bool esi_long_job_continue(struct esi_worker *w, struct esi_process *self)
{
    esi_assert(!w->scheduler);
    job_account(w, self);
    if (self->long_job_credit == 0 || !job_may_run_alone(self, esi_spares_in_use()))
        return false;
    if (esi_worker_is_shared(w, self) || atomic_load_explicit(&w->is_retiring, memory_order_relaxed))
        return false;
    /* The watchdog and inspect/ time each job separately. relaxed: as in esi_slice_begin(). */
    atomic_store_explicit(&w->slice, w->slice + 1, memory_order_relaxed);
    atomic_store_explicit(&self->since, esi_since_now(), memory_order_relaxed);
    return true;
}

bool esi_long_job_pass(struct esi_worker *w, struct esi_process *p)
{
    esi_assert(p->long_job_credit > 0);
    esi_assert(p->fiber.stack);
    p->long_job_credit -= MIN(p->long_job_credit, WAIT_COST);
    if (p->long_job_credit == 0 || p->affinity || !job_may_run_alone(p, esi_spares_in_use() + 1))
        return false;
    return esi_worker_pass_process(w, p);
}
