/* quiet.c - decides when the idle jobs are due. */
#include "proc/schedule/quiet.h"

#include "base/assert.h"
#include "platform/clock.h"
#include "proc/node/node.h"

enum { JOBS = 2 };
static struct esi_quiet_job *jobs[JOBS]; /* in the order in which they were started first */

static void note_job(struct esi_quiet_job *job)
{
    int i = 0;
    while (jobs[i] && jobs[i] != job) {
        i++;
        esi_assert(i < JOBS);
    }
    jobs[i] = job;
}

void esi_quiet_start(struct esi_quiet_job *job, uint64_t after_ns)
{
    note_job(job);
    job->after_ns = after_ns;
    atomic_store_explicit(&job->due_ns, ESI_NO_DEADLINE, memory_order_relaxed);
    atomic_store_explicit(&job->is_dirty, 0, memory_order_relaxed);
    atomic_store_explicit(&job->is_taken, 0, memory_order_relaxed);
}

bool esi_quiet_begin(struct esi_quiet_job *job)
{
    return atomic_exchange_explicit(&job->is_dirty, 0, memory_order_seq_cst);
}

static void note_that_somebody_ran(struct esi_quiet_job *job, uint64_t now)
{
    uint64_t none = ESI_NO_DEADLINE;
    atomic_store_explicit(&job->is_dirty, 1, memory_order_seq_cst);
    if (atomic_load_explicit(&job->due_ns, memory_order_seq_cst) == none)
        atomic_compare_exchange_strong_explicit(&job->due_ns, &none, now + job->after_ns,
                                                memory_order_seq_cst, memory_order_relaxed);
}

static uint64_t work_on(struct esi_quiet_job *job, struct esi_worker *w, uint64_t now)
{
    uint64_t due = atomic_load_explicit(&job->due_ns, memory_order_seq_cst);
    if (now < due)
        return due;
    if (atomic_exchange_explicit(&job->is_taken, 1, memory_order_acquire))
        return ESI_NO_DEADLINE; /* the worker thread that is in a bout reads due_ns when it is done */
    due = job->bout(w, now);
    atomic_store_explicit(&job->due_ns, due, memory_order_seq_cst);
    /* seq_cst: after the store above. A worker thread that ran a process sets is_dirty and then reads
     * due_ns: one of the two threads sees the other's store. */
    if (due == ESI_NO_DEADLINE && atomic_load_explicit(&job->is_dirty, memory_order_seq_cst)) {
        due = now + job->after_ns;
        atomic_store_explicit(&job->due_ns, due, memory_order_seq_cst);
    }
    atomic_store_explicit(&job->is_taken, 0, memory_order_release);
    return due;
}

uint64_t esi_quiet_work(struct esi_worker *w, uint64_t now)
{
    uint64_t next = ESI_NO_DEADLINE;
    bool has_run = w->slice != w->quiet_slice;
    w->quiet_slice = w->slice;
    for (int i = 0; i < JOBS && jobs[i]; i++) {
        if (!jobs[i]->after_ns)
            continue;
        if (has_run)
            note_that_somebody_ran(jobs[i], now);
        uint64_t due = work_on(jobs[i], w, now);
        next = due < next ? due : next;
    }
    return next;
}
