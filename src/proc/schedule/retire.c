/* proc/schedule/retire.c - takes a worker thread out of service that is unfit for further processes. */
#include "proc/schedule/retire.h"

#include "base/log.h"
#include "platform/clock.h"
#include "proc/fault/module_kind.h"
#include "proc/node/node.h"
#include "proc/schedule/binding.h"
#include "proc/schedule/foreign.h"
#include "proc/schedule/scheduler.h"

/* PATIENT_TRIES: other retiring threads may be about to end, and so to make room for a new one. */
enum { PATIENT_TRIES = 100, RETRY_NS = 100 * ESI_NS_PER_MS, WAIT_MAX_NS = ESI_NS_PER_S };

struct esi_process *esi_retire_pick(struct esi_worker *w)
{
    struct esi_process *p = esi_worker_pop_pinned(w);
    if (!p)
        return NULL;
    atomic_store_explicit(&w->scheduler->ticked, 1, memory_order_relaxed); /* as in esi_retire_begin() */
    atomic_store_explicit(&w->scheduler->turn_ticks, 0, memory_order_relaxed);
    p->budget = ESI_BUDGET;
    return p;
}

/* Only the watchdog starts threads while the node runs. It has stopped before the node is STOPPED. */
void esi_worker_await_successor(struct esi_worker *w)
{
    /* seq_cst, here and in esi_worker_replace(): the scheduler is the watchdog's while the flag is set. */
    atomic_store_explicit(&w->wants_successor, true, memory_order_seq_cst);
    esi_watchdog_wake();
    while (atomic_load_explicit(&w->wants_successor, memory_order_seq_cst) &&
           atomic_load_explicit(&esi_node.state, memory_order_seq_cst) != ESI_NODE_STOPPED)
        esi_park_wait(&w->park, ESI_NO_DEADLINE);
}

bool esi_retire_hand_over(struct esi_worker *w)
{
    if (esi_clock_now_ns() < w->retire_retry_ns)
        return false;
    esi_worker_await_successor(w);
    if (!w->scheduler) {
        w->retire_tries = 0;
        w->retire_wait_ns = 0;
        return true;
    }
    if (++w->retire_tries < PATIENT_TRIES) {
        esi_park_wait(&w->park, esi_clock_now_ns() + ESI_NS_PER_MS);
        return true;
    }
    if (w->retire_tries == PATIENT_TRIES)
        esi_log(
            ESI_LOG_WARNING,
            "a thread that may own a library's lock, or has a low priority, goes on running processes "
            "until another one can be started: see RLIMIT_NPROC (ulimit -u), pids.max and `engset doctor`");
    w->retire_retry_ns = esi_clock_now_ns() + RETRY_NS;
    return false;
}

/* A hint, read without synchronisation. */
static __attribute__((noinline, no_sanitize("thread"))) bool
process_may_need(const volatile struct esi_process *p, const struct esi_worker *w)
{
    return p->last_worker == w && p->fiber.stack && !p->is_hibernated;
}

/* Does `p` wait below foreign code, which must go on in the thread of `w`? One that is awake may do so. */
static bool process_needs(struct esi_process *p, const struct esi_worker *w)
{
    if (!process_may_need(p, w))
        return false;
    if (!esi_inbox_wake(&p->inbox))
        return true;
    const bool needs = process_may_need(p, w) && esi_stands_in_foreign_code(p);
    esi_park_again(p);
    return needs;
}

static bool retire_is_needed(const struct esi_worker *w)
{
    uintptr_t low, high;
    if (atomic_load_explicit(&w->pin_holders, memory_order_seq_cst) || esi_worker_has_bound(w))
        return true;
    esi_modules_foreign(&low, &high);
    uint64_t index = 0;
    for (struct esi_process *p; low != high && (p = esi_table_next(&index));)
        if (process_needs(p, w))
            return true;
    return false;
}

void esi_retire_unless_needed(struct esi_worker *w)
{
    if (!retire_is_needed(w))
        esi_worker_retire_surplus(w);
}

void esi_retire_wait(struct esi_worker *w)
{
    const uint64_t wait_ns = w->retire_wait_ns + ESI_NS_PER_MS;
    w->retire_wait_ns = wait_ns < WAIT_MAX_NS / 2 ? 2 * wait_ns : WAIT_MAX_NS;
    esi_worker_wait_to_retire(w, retire_is_needed(w), esi_clock_now_ns() + wait_ns);
}
