/* proc/schedule/route.c - decides whether a worker runs a process, or passes it on with its scheduler. */
#include "proc/schedule/route.h"

#include "base/log.h"
#include "platform/clock.h"
#include "proc/affinity/affinity.h"
#include "proc/affinity/callers.h"
#include "proc/affinity/dedicated.h"
#include "proc/node/node.h"
#include "proc/process/end_change.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/evict.h"
#include "proc/schedule/idle_workers.h"
#include "proc/schedule/library_wait.h"
#include "proc/schedule/schedule.h"

/* ---- successors ---- */

/* Returns when the watchdog has tried to start a thread. It has stopped before the node is STOPPED. */
static void route_await_watchdog(struct esi_worker *w, struct esi_process *first)
{
    w->for_successor = first;
    /* seq_cst, here and in esi_worker_replace(): the scheduler is the watchdog's while the flag is set. */
    atomic_store_explicit(&w->wants_successor, true, memory_order_seq_cst);
    esi_watchdog_wake();
    while (atomic_load_explicit(&w->wants_successor, memory_order_seq_cst) &&
           atomic_load_explicit(&esi_node.state, memory_order_seq_cst) != ESI_NODE_STOPPED)
        esi_park_wait(&w->park, ESI_NO_DEADLINE);
}

/* The successor runs `first` first, unless that is NULL. False: `w` keeps its scheduler, and is not dedicated. */
static bool route_pass_on(struct esi_worker *w, struct esi_process *first)
{
    if (esi_worker_pass_scheduler(w, (struct esi_successor){.first = first}) == ESI_PASS_NEEDS_THREAD)
        route_await_watchdog(w, first);
    if (w->scheduler)
        esi_dedicated_end(w);
    return !w->scheduler;
}

/* For a thread that retires or has a pin. Others may be about to exit, and so make room for a new one. */
static bool route_pass_on_patiently(struct esi_worker *w, struct esi_process *first)
{
    enum { TRIES = 100, RETRY_NS = 100 * ESI_NS_PER_MS };
    const bool has_failed_before = w->retire_retry_ns != 0;
    if (esi_clock_now_ns() < w->retire_retry_ns)
        return false;
    for (int tries = has_failed_before ? 1 : TRIES; tries > 0; tries--) {
        if (route_pass_on(w, first)) {
            w->retire_retry_ns = 0;
            return true;
        }
        esi_park_wait(&w->park, esi_clock_now_ns() + ESI_NS_PER_MS);
    }
    if (!has_failed_before && atomic_load_explicit(&w->is_retiring, memory_order_relaxed))
        esi_log(ESI_LOG_WARNING,
                "a thread that may own a library's lock keeps running processes until another one "
                "can be started: see RLIMIT_NPROC (ulimit -u), pids.max and `engset doctor`");
    w->retire_retry_ns = esi_clock_now_ns() + RETRY_NS;
    return false;
}

/* ---- between two processes ---- */

/* I5 of affinity.h. To stall the scheduler instead would stall it forever if all threads wait for it. */
static void route_end_broken_pin(struct esi_process *p)
{
    if (!(p->affinity & ESI_AFFINITY_PINNED) || esi_process_is_doomed(p))
        return;
    esi_fail(p, ES_ELIMIT, "it was pinned, but the OS had no other thread for the remaining processes");
    esi_explain_end(p);
    esi_end_mark_error(p);
    esi_libc_wait_abandon(p);
    esi_process_doom(p, es_from_atom(es_am_system_limit));
}

bool esi_route_elsewhere(struct esi_worker *w, struct esi_process *p)
{
    const enum esi_pin pin = atomic_load_explicit(&w->pin, memory_order_relaxed);
    if (p->affinity && p->last_worker == w) {
        if (pin == ESI_PIN_BROKEN)
            route_end_broken_pin(p);
        return false;
    }
    if (!esi_worker_has_residents(w))
        esi_dedicated_end(w);
    if (p->affinity) {
        if (!esi_worker_resume_resident(w, p))
            esi_evict_finish(p);
        return true;
    }
    if (!esi_worker_has_residents(w))
        return false;
    const bool is_dedicated = esi_dedicated_begin(w);
    if (pin != ESI_PIN_HELD && !atomic_load_explicit(&w->is_retiring, memory_order_relaxed))
        return (is_dedicated || p->request == ESI_REQUEST_FREE_THREAD) && route_pass_on(w, p);
    if (route_pass_on_patiently(w, p))
        return true;
    if (pin == ESI_PIN_HELD)
        atomic_store_explicit(&w->pin, ESI_PIN_BROKEN, memory_order_relaxed);
    return false;
}

bool esi_route_leave_scheduler(struct esi_worker *w)
{
    return route_pass_on_patiently(w, NULL);
}

/* ---- in a process ---- */

/* The caller is in the runtime, so the watchdog has not caught it, and it needs no barrier. */
bool esi_route_before_blocking(struct esi_worker *w)
{
    if (!w->scheduler)
        return true;
    w->scheduler->slice_budget = 0; /* no process continues this time slice */
    if (!route_pass_on(w, NULL))
        return false;
    pthread_mutex_lock(&w->handover);
    atomic_store_explicit(&w->lost, ESI_LOST_SCHEDULER, memory_order_relaxed);
    pthread_mutex_unlock(&w->handover);
    return true;
}

bool esi_route_may_migrate(struct esi_process *self)
{
    struct esi_worker *w = self->last_worker;
    if (self->affinity || esi_process_is_doomed(self) || (esi_callers_find(self) & ESI_CALLER_LOCKING))
        return false;
    esi_worker_note_errno_use(w);
    return esi_affinity_examine(w, self) == 0;
}

bool esi_route_leave_shared_thread(struct esi_process *self)
{
    struct esi_worker *w = esi_worker_now();
    if (esi_worker_is_shared(w, self) && esi_route_may_migrate(self))
        esi_switch_out(self, ESI_REQUEST_FREE_THREAD);
    return !esi_worker_is_shared(esi_worker_now(), self);
}
