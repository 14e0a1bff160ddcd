/* proc/schedule/route.c - decides whether a worker runs a process, or passes it on with its scheduler. */
#include "proc/schedule/route.h"

#include "base/log.h"
#include "platform/clock.h"
#include "proc/affinity/affinity.h"
#include "proc/affinity/callers.h"
#include "proc/affinity/dedicated.h"
#include "proc/node/node.h"
#include "proc/process/end_state.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/evict.h"
#include "proc/schedule/idle_workers.h"
#include "proc/schedule/schedule.h"

/* ---- successors ---- */

/* Returns when the watchdog has tried to start a thread. It has stopped before the node is STOPPED. */
static void route_await_watchdog(struct esi_worker *w, struct esi_successor wanted)
{
    w->for_successor = wanted.first;
    w->successor_must_be_free = wanted.must_be_free;
    /* seq_cst, here and in esi_worker_replace(): the scheduler is the watchdog's while the flag is set. */
    atomic_store_explicit(&w->wants_successor, true, memory_order_seq_cst);
    esi_watchdog_wake();
    while (atomic_load_explicit(&w->wants_successor, memory_order_seq_cst) &&
           atomic_load_explicit(&esi_node.state, memory_order_seq_cst) != ESI_NODE_STOPPED)
        esi_park_wait(&w->park, ESI_NO_DEADLINE);
}

/* False: `w` keeps its scheduler, and is not dedicated. */
static bool route_pass_on(struct esi_worker *w, struct esi_successor wanted)
{
    if (esi_worker_pass_scheduler(w, wanted) == ESI_PASS_NEEDS_THREAD)
        route_await_watchdog(w, wanted);
    if (w->scheduler)
        esi_dedicated_end(w);
    return !w->scheduler;
}

/* Other retiring threads may be about to exit, and so make room for a new one. */
static bool route_pass_on_retiring(struct esi_worker *w, struct esi_successor wanted)
{
    enum { TRIES = 100, RETRY_NS = 100 * ESI_NS_PER_MS };
    const bool has_failed_before = w->retire_retry_ns != 0;
    if (esi_clock_now_ns() < w->retire_retry_ns)
        return false;
    for (int tries = has_failed_before ? 1 : TRIES; tries > 0; tries--) {
        if (route_pass_on(w, wanted)) {
            w->retire_retry_ns = 0;
            return true;
        }
        esi_park_wait(&w->park, esi_clock_now_ns() + ESI_NS_PER_MS);
    }
    if (!has_failed_before)
        esi_log(ESI_LOG_WARNING,
                "a thread that may own a library's lock keeps running processes until another one "
                "can be started: see RLIMIT_NPROC (ulimit -u), pids.max and `engset doctor`");
    w->retire_retry_ns = esi_clock_now_ns() + RETRY_NS;
    return false;
}

/* ---- between two processes ---- */

bool esi_route_elsewhere(struct esi_worker *w, struct esi_process *p)
{
    if (p->affinity && p->last_worker == w)
        return false;
    if (!esi_worker_has_residents(w))
        esi_dedicated_end(w);
    if (p->affinity) {
        if (!esi_worker_resume_resident(w, p))
            esi_evict_finish(p);
        return true;
    }
    if (!esi_worker_has_residents(w))
        return false;
    const struct esi_successor wanted = {.first = p, .must_be_free = p->request == ESI_REQUEST_FREE_THREAD};
    const bool is_dedicated = esi_dedicated_begin(w);
    if (atomic_load_explicit(&w->is_retiring, memory_order_relaxed))
        return route_pass_on_retiring(w, wanted);
    return (is_dedicated || wanted.must_be_free) && route_pass_on(w, wanted);
}

bool esi_route_leave_scheduler(struct esi_worker *w)
{
    return route_pass_on_retiring(w, (struct esi_successor){0});
}

/* ---- in a process ---- */

/* The caller is in the runtime, so the watchdog has not caught it, and it needs no barrier. */
bool esi_route_before_blocking(struct esi_worker *w)
{
    if (!w->scheduler)
        return true;
    w->scheduler->slice_budget = 0; /* no process continues this time slice */
    if (!route_pass_on(w, (struct esi_successor){0}))
        return false;
    pthread_mutex_lock(&w->handover);
    atomic_store_explicit(&w->lost, ESI_LOST_SCHEDULER, memory_order_relaxed);
    pthread_mutex_unlock(&w->handover);
    return true;
}

static bool process_may_migrate(struct esi_worker *w, struct esi_process *self)
{
    if (self->affinity || esi_process_is_doomed(self) || (esi_callers_find(self) & ESI_CALLER_LOCKING))
        return false;
    esi_worker_note_errno_use(w);
    return esi_affinity_examine(w, self) == 0;
}

bool esi_route_leave_shared_thread(struct esi_process *self)
{
    struct esi_worker *w = esi_worker_now();
    if (esi_worker_is_shared(w, self) && process_may_migrate(w, self))
        esi_switch_out(self, ESI_REQUEST_FREE_THREAD);
    return !esi_worker_is_shared(esi_worker_now(), self);
}
