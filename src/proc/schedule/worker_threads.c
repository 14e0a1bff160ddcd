/* worker_threads.c - makes the node's worker threads, keeps the spare ones, and hands schedulers from one to
 * another.
 *
 * A worker thread may continue without its scheduler: its process did not come back in time, and the watchdog
 * gave the scheduler to a spare thread. The two agree as follows:
 *
 *   worker, entering the runtime:   in_runtime = 1; light barrier; lost?
 *   watchdog, under s->handover:    lost = 1; heavy barrier; in_runtime?
 *
 * At least one of them sees the other. If the watchdog sees in_runtime, it restores `lost`; otherwise it may
 * give the scheduler away. A worker that sees `lost` takes the lock, which waits for the watchdog's decision,
 * and reads and clears `lost` under it: the value that it saw before may belong to an attempt that is still
 * under way. What the watchdog read before it caught the worker outside the runtime may have changed, so it
 * reads it again afterwards. */
#include "proc/node/node.h"

#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "base/probe.h"
#include "platform/clock.h"
#include "proc/call/alive.h"
#include "proc/process/end.h"
#include "proc/fault/fault.h"
#include "proc/schedule/binding.h"
#include "proc/schedule/blocking_section.h"
#include "proc/schedule/deferred_kill.h"
#include "proc/schedule/no_thread.h"
#include "proc/schedule/retire.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"

pthread_rwlock_t esi_workers_lock = PTHREAD_RWLOCK_INITIALIZER;

/* From now on `w` holds `scheduler`; NULL: none. */
static void hold(struct esi_worker *w, struct esi_scheduler *scheduler)
{
    w->scheduler = scheduler;
    /* seq_cst: pairs with esi_make_runnable_pinned(), which first counts the process and then reads
     * `holds`. */
    atomic_store_explicit(&w->holds, scheduler, memory_order_seq_cst);
}

static int free_slot(void)
{
    for (int i = 0; i < esi_worker_slots(); i++)
        if (!esi_node.workers[i])
            return i;
    return -1;
}

/* Returns a retired worker, after it has joined its thread; NULL: there is none. Only the functions that open
 * workers call this. */
static struct esi_worker *retired_worker(void)
{
    for (int i = 0; i < esi_worker_slots(); i++) {
        struct esi_worker *worker = esi_node.workers[i];
        if (!worker || !worker->is_retired)
            continue;
        /* A library's destructor of thread-specific data may wait for the lock that made the thread retire. */
        if (worker->has_thread && worker->is_retiring && !esi_thread_try_join(&worker->thread))
            continue;
        if (worker->has_thread && !worker->is_retiring)
            esi_thread_join(&worker->thread);
        worker->has_thread = false;
        return worker;
    }
    return NULL;
}

/* Under the node's lock. */
static void set_retired(struct esi_worker *w, bool is_retired)
{
    pthread_spin_lock(&w->pinned_lock);
    w->is_retired = is_retired;
    w->is_retiring = false;
    pthread_spin_unlock(&w->pinned_lock);
}

/* Makes a worker without a thread and gives it a free slot. */
static struct esi_worker *new_worker(void)
{
    int index = free_slot();
    struct esi_worker *worker = index < 0 ? NULL : esi_alloc_zeroed(1, sizeof *worker);
    struct esi_fault *fault = worker ? esi_alloc_zeroed(1, sizeof *fault) : NULL;
    if (!fault) {
        esi_free(worker);
        return NULL;
    }
    worker->index = index;
    worker->fault = fault;
    esi_park_init(&worker->park);
    pthread_spin_init(&worker->pinned_lock, PTHREAD_PROCESS_PRIVATE);
    esi_list_init(&worker->pinned);
    return worker;
}

/* Returns a worker whose thread can be started. It stays in its slot until the node is down. The memory of a
 * retired worker is used again, because a process may still point to it. The fields that other threads can
 * reach through such a pointer keep their values, above all the lock, which another thread may hold. */
static struct esi_worker *clear_worker(struct esi_scheduler *scheduler, bool may_reuse)
{
    struct esi_worker *worker = may_reuse ? retired_worker() : NULL;
    if (!worker)
        worker = new_worker();
    if (!worker)
        return NULL;
    memset(worker, 0, offsetof(struct esi_worker, index));
    worker->tid = 0;
    memset(worker->fault, 0, sizeof *worker->fault);
    hold(worker, scheduler);
    atomic_store_explicit(&worker->in_runtime, 1, memory_order_relaxed);
    pthread_mutex_init(&worker->handover, NULL);
    esi_list_init(&worker->in_spares);
    set_retired(worker, false); /* before its thread runs a process that is then pinned to it */
    atomic_store_explicit(&esi_node.workers[worker->index], worker, memory_order_release);
    return worker;
}

static struct esi_worker *ready_worker(struct esi_scheduler *scheduler)
{
    const bool may_reuse = pthread_rwlock_trywrlock(&esi_workers_lock) == 0;
    struct esi_worker *worker = clear_worker(scheduler, may_reuse);
    if (may_reuse)
        pthread_rwlock_unlock(&esi_workers_lock);
    return worker;
}

static es_err why_no_worker(void)
{
    return free_slot() < 0 ? ES_ELIMIT : ES_ENOMEM;
}

es_err esi_worker_open(struct esi_scheduler *scheduler, struct esi_worker **out)
{
    struct esi_worker *worker = ready_worker(scheduler);
    if (!worker)
        return why_no_worker();
    if (scheduler)
        atomic_store_explicit(&scheduler->holder, worker, memory_order_release);
    sigset_t unblocked;
    sigemptyset(&unblocked);
    sigaddset(&unblocked, esi_fault_kill_signal());
    es_err error = esi_thread_open_distinct(esi_life.worker, worker, "engset", &unblocked, &worker->thread);
    worker->has_thread = error == ES_OK;
    if (error != ES_OK) {
        hold(worker, NULL);
        esi_worker_orphan_pinned(worker, &worker->is_retired);
        return error;
    }
    atomic_fetch_add_explicit(&esi_node.worker_count, 1, memory_order_relaxed);
    *out = worker;
    return ES_OK;
}

es_err esi_worker_open_driven(struct esi_scheduler *scheduler, struct esi_worker **out)
{
    struct esi_worker *worker = ready_worker(scheduler);
    if (!worker)
        return why_no_worker();
    atomic_store_explicit(&scheduler->holder, worker, memory_order_release);
    atomic_fetch_add_explicit(&esi_node.worker_count, 1, memory_order_relaxed);
    *out = worker;
    return ES_OK;
}

/* ---------------------------------------------------------------- spares */

static bool wants_a_scheduler(struct esi_worker *w)
{
    return atomic_load_explicit(&w->pinned_count, memory_order_seq_cst) > 0;
}

void esi_worker_lend(struct esi_worker *w, struct esi_worker *spare)
{
    struct esi_scheduler *scheduler = w->scheduler;
    esi_list_remove(&spare->in_spares);
    atomic_fetch_sub_explicit(&esi_node.spare_count, 1, memory_order_relaxed);
    esi_assert(!spare->lent);
    spare->lent = scheduler;
    hold(w, NULL);
    atomic_store_explicit(&scheduler->holder, spare, memory_order_release);
}

enum { BOUND_SLICES = 32 };

void esi_worker_lend_to_wanting(struct esi_worker *w)
{
    /* Two workers that both want a scheduler would otherwise hand it back and forth for ever. So a worker
     * that has received one first runs some of its own processes. */
    const uint32_t own_slices = esi_worker_has_bound(w) ? BOUND_SLICES : 1;
    if (w->slice - w->lent_at_slice < own_slices && wants_a_scheduler(w))
        return;
    if (w->scheduler->picks + 1 == w->scheduler->kept_until_picks)
        return;
    struct esi_worker *borrower = NULL;
    pthread_mutex_lock(&esi_node.lock);
    atomic_store_explicit(&esi_node.wanted, 0, memory_order_seq_cst);
    ESI_LIST_EACH(it, &esi_node.spares)
    {
        struct esi_worker *spare = ESI_CONTAINER_OF(it, struct esi_worker, in_spares);
        if (!wants_a_scheduler(spare))
            continue;
        if (!w->scheduler) { /* already lent, and another spare wants one */
            atomic_store_explicit(&esi_node.wanted, 1, memory_order_seq_cst);
            break;
        }
        it = it->prev;
        esi_worker_lend(w, spare);
        borrower = spare;
    }
    pthread_mutex_unlock(&esi_node.lock);
    if (borrower) /* not under the lock, which it takes first */
        esi_park_wake(&borrower->park);
}

/* False: the OS refuses, because the program has given up a right since the priority was lowered. */
static bool restore_priority(struct esi_worker *w)
{
    pthread_mutex_lock(&w->handover);
    w->may_be_lowered = false;
    /* A process that went on without a scheduler has left this set. */
    atomic_store_explicit(&w->lost, ESI_LOST_NOT, memory_order_relaxed);
    const bool is_restored = esi_thread_restore_priority(w->tid, &w->priority_before);
    w->priority_before.is_lowered = false;
    pthread_mutex_unlock(&w->handover);
    return is_restored;
}

enum { SPARES_KEPT = 2 };
#define SPARE_LINGERS_NS ESI_NS_PER_S

/* The thread of the spare ends, if no process is pinned to it and more than `kept` spares exist. */
static bool retire(struct esi_worker *w, int32_t kept)
{
    bool done = false;
    pthread_mutex_lock(&esi_node.lock);
    pthread_spin_lock(&w->pinned_lock);
    if (esi_list_is_linked(&w->in_spares) && !wants_a_scheduler(w) &&
        !atomic_load_explicit(&w->pin_holders, memory_order_seq_cst) &&
        atomic_load_explicit(&esi_node.spare_count, memory_order_relaxed) > kept) {
        esi_list_remove(&w->in_spares);
        atomic_fetch_sub_explicit(&esi_node.spare_count, 1, memory_order_relaxed);
        atomic_fetch_sub_explicit(&esi_node.worker_count, 1, memory_order_relaxed);
        w->is_retired = done = true;
    }
    pthread_spin_unlock(&w->pinned_lock);
    pthread_mutex_unlock(&esi_node.lock);
    return done;
}

static void join_spares(struct esi_worker *w)
{
    /* First: with a low priority it would hold the lock, or a scheduler, for long. */
    if (!restore_priority(w))
        esi_retire_begin(w);
    pthread_mutex_lock(&esi_node.lock);
    /* After a spurious wake-up the worker comes here again and may have been lent a scheduler since. If it
     * joined the list then, it would be lent a second one. */
    if (!w->lent && !w->given && !esi_list_is_linked(&w->in_spares)) {
        esi_list_push_back(&esi_node.spares, &w->in_spares);
        atomic_fetch_add_explicit(&esi_node.spare_count, 1, memory_order_relaxed);
    }
    pthread_mutex_unlock(&esi_node.lock);
    if (wants_a_scheduler(w))
        esi_want_a_scheduler();
}

static void take_lent(struct esi_worker *w)
{
    pthread_mutex_lock(&esi_node.lock);
    hold(w, w->lent);
    w->lent = NULL;
    w->taken = w->given;
    w->given = NULL;
    w->lent_at_slice = w->slice;
    w->was_pinned = false; /* it received the scheduler for a pinned process */
    pthread_mutex_unlock(&esi_node.lock);
}

bool esi_worker_wait_among_spares(struct esi_worker *w)
{
    join_spares(w);
    if (w->is_retiring) /* it goes on in esi_worker_wait_to_retire() */
        return false;
    const bool is_woken = esi_park_wait(&w->park, esi_clock_now_ns() + SPARE_LINGERS_NS);
    take_lent(w);
    return !is_woken && !w->scheduler && !w->taken &&
           atomic_load_explicit(&esi_node.spare_count, memory_order_relaxed) > SPARES_KEPT;
}

void esi_worker_retire_surplus(struct esi_worker *w)
{
    retire(w, SPARES_KEPT);
}

void esi_worker_wait_to_retire(struct esi_worker *w, bool is_needed, uint64_t deadline_ns)
{
    join_spares(w);
    if (!is_needed && retire(w, 0))
        return;
    esi_park_wait(&w->park, deadline_ns);
    take_lent(w);
}

/* Takes a spare worker off the list, or opens a new one; NULL: neither is possible. Under the node's lock. */
static struct esi_worker *take_spare(struct esi_scheduler *scheduler)
{
    ESI_LIST_EACH(node, &esi_node.spares)
    {
        struct esi_worker *spare = ESI_CONTAINER_OF(node, struct esi_worker, in_spares);
        if (spare->is_retiring || (esi_worker_is_reserved(spare) && !wants_a_scheduler(spare)))
            continue;
        esi_list_remove(node);
        atomic_fetch_sub_explicit(&esi_node.spare_count, 1, memory_order_relaxed);
        esi_assert(!spare->lent);
        spare->lent = scheduler;
        atomic_store_explicit(&scheduler->holder, spare, memory_order_release);
        esi_park_wake(&spare->park);
        return spare;
    }
    if (esi_spares_are_at_limit())
        return NULL;
    struct esi_worker *spare;
    return esi_worker_open(scheduler, &spare) == ES_OK ? spare : NULL;
}

/* ---------------------------------------------------------------- handing over */

/* Tries to keep the user code of `w` out of the runtime while the caller works. True: it is outside, and
 * `lost` stays set to `what`. Under w->handover. */
static bool catch_outside(struct esi_worker *w, uint32_t what)
{
    uint32_t before = atomic_load_explicit(&w->lost, memory_order_relaxed);
    atomic_store_explicit(&w->lost, what, memory_order_relaxed);
    esi_asymmetric_heavy();
    /* acquire: pairs with the release of esi_leave(). */
    if (!atomic_load_explicit(&w->in_runtime, memory_order_acquire))
        return true;
    /* Restores the value: a worker that has no scheduler and is interrupted here must still see that when it
     * enters the runtime. */
    atomic_store_explicit(&w->lost, before, memory_order_release);
    return false;
}

/* There is no spare thread: `w`, which is caught outside the runtime, keeps its scheduler and continues to
 * compute. The processes that only its thread would run go to the queue, from which other schedulers can
 * steal them. */
static void open_to_others(struct esi_scheduler *scheduler)
{
    struct esi_process *next = scheduler->next;
    scheduler->next = NULL;
    if (next)
        esi_runq_push(scheduler, next);
    esi_scheduler_fire_timers(scheduler, esi_clock_now_ns());
}

void esi_worker_end_turn(struct esi_worker *w)
{
    uint32_t expected = ESI_LOST_NOT;
    /* release: the worker then sees turn_ticks. A thread that catches the worker now may drop the request, or repeat
     * it. Neither does harm. */
    atomic_compare_exchange_strong_explicit(&w->lost, &expected, ESI_LOST_TURN, memory_order_release,
                                            memory_order_relaxed);
}

/* Under the node's lock, after take_spare() has failed. Stranded workers keep their slots. */
static enum esi_no_thread why_no_spare(void)
{
    return esi_spares_are_at_limit() || free_slot() < 0 ? ESI_NO_THREAD_SPARE_LIMIT : ESI_NO_THREAD_REFUSED;
}

bool esi_worker_hand_over(struct esi_worker *w)
{
    bool done = false;
    enum esi_no_thread failure = ESI_NO_THREAD_NONE;
    struct esi_scheduler *scheduler = NULL;
    pthread_mutex_lock(&w->handover);
    const enum esi_lost lost = atomic_load_explicit(&w->lost, memory_order_relaxed);
    if (atomic_load_explicit(&w->holds, memory_order_relaxed) &&
        (lost == ESI_LOST_NOT || lost == ESI_LOST_TURN) && catch_outside(w, ESI_LOST_SCHEDULER)) {
        pthread_mutex_lock(&esi_node.lock);
        /* Read only now: before it was caught, the worker may have lent its scheduler and received
         * another. */
        scheduler = atomic_load_explicit(&w->holds, memory_order_relaxed);
        if (scheduler)
            scheduler->slice_budget = 0; /* no process continues this turn */
        if (scheduler && take_spare(scheduler)) {
            hold(w, NULL); /* the worker waits for `handover` before it reads */
            done = true;
        } else {
            if (scheduler) {
                atomic_store_explicit(&scheduler->holder, w, memory_order_release);
                open_to_others(scheduler);
                failure = why_no_spare();
            }
            atomic_store_explicit(&w->lost, ESI_LOST_NOT, memory_order_release);
        }
        pthread_mutex_unlock(&esi_node.lock);
    }
    if (done) {
        esi_probe(HANDOVER, w->index, scheduler->index, 0);
        atomic_fetch_add_explicit(&esi_node.handovers, 1, memory_order_relaxed);
        w->may_be_lowered = true;
    }
    pthread_mutex_unlock(&w->handover);
    if (failure != ESI_NO_THREAD_NONE)
        esi_no_thread_report(failure);
    return done;
}

void esi_worker_replace(struct esi_worker *w)
{
    struct esi_scheduler *scheduler = w->scheduler;
    pthread_mutex_lock(&esi_node.lock);
    scheduler->slice_budget = 0;
    /* Else a pinned process that never waits would have the scheduler lent back before any other one runs. */
    scheduler->kept_until_picks = scheduler->picks + 1;
    if (take_spare(scheduler))
        hold(w, NULL);
    else
        atomic_store_explicit(&scheduler->holder, w, memory_order_release);
    pthread_mutex_unlock(&esi_node.lock);
    atomic_store_explicit(&w->wants_successor, false, memory_order_seq_cst);
    esi_park_wake(&w->park);
}

void esi_worker_lower_priority(struct esi_worker *w)
{
    pthread_mutex_lock(&w->handover);
    if (w->may_be_lowered && !w->priority_before.is_lowered && !esi_worker_has_bound(w))
        esi_thread_lower_priority(w->tid, &w->priority_before);
    pthread_mutex_unlock(&w->handover);
}

bool esi_worker_look_at(struct esi_worker *w, void (*look)(struct esi_worker *, void *), void *argument)
{
    pthread_mutex_lock(&w->handover);
    uint32_t before = atomic_load_explicit(&w->lost, memory_order_relaxed);
    /* STRANDED: as in esi_worker_answer_for(). */
    bool is_caught = before != ESI_LOST_STRANDED && catch_outside(w, ESI_LOST_STRANDED);
    if (is_caught) {
        look(w, argument);
        atomic_store_explicit(&w->lost, before,
                              memory_order_release); /* the worker waits for `handover` before it reads */
    }
    pthread_mutex_unlock(&w->handover);
    return is_caught;
}

bool esi_worker_interrupt(struct esi_worker *w, uint32_t slice, void (*send_signal)(struct esi_worker *))
{
    pthread_mutex_lock(&w->handover);
    const uint32_t before = atomic_load_explicit(&w->lost, memory_order_relaxed);
    const bool is_lost = before == ESI_LOST_SCHEDULER || before == ESI_LOST_STRANDED;
    /* Not STRANDED: the handler of the signal must act. */
    const bool is_caught = !is_lost && catch_outside(w, ESI_LOST_SCHEDULER);
    const bool sends =
        (is_lost || is_caught) && atomic_load_explicit(&w->slice, memory_order_relaxed) == slice;
    if (sends)
        send_signal(w);
    if (is_caught)
        atomic_store_explicit(&w->lost, before, memory_order_release); /* as in esi_worker_look_at() */
    pthread_mutex_unlock(&w->handover);
    return sends;
}

void esi_worker_answer_for(struct esi_worker *w)
{
    pthread_mutex_lock(&w->handover);
    uint32_t before = atomic_load_explicit(&w->lost, memory_order_relaxed);
    /* Sets the value for a stranded worker: the handler of the kill signal, which also takes from the inbox,
     * then does nothing. */
    if (before != ESI_LOST_STRANDED && catch_outside(w, ESI_LOST_STRANDED)) {
        struct esi_process *p = atomic_load_explicit(&w->current, memory_order_relaxed);
        if (p && atomic_load_explicit(&w->slice, memory_order_relaxed) == w->seen_slice)
            esi_alive_answer_for(p);
        atomic_store_explicit(&w->lost, before, memory_order_release); /* as in esi_worker_look_at() */
    }
    pthread_mutex_unlock(&w->handover);
}

/* ---------------------------------------------------------------- stranding */

/* Does now, on the watchdog's thread, what other processes see when `p` ends. The code of `p` cannot be in
 * the runtime. */
static void worker_end_for_others(struct esi_process *p)
{
    while (!p->is_ending && !p->is_doomed && !esi_signals_take(p, ESI_BUDGET)) {
    }
    esi_process_doom(p, es_from_atom(es_am_killed));
    esi_process_show(p, ES_STATE_STRANDED);
    esi_end_for_others(p);
}

/* Is there still a signal that ends `p`, whose worker is caught outside the runtime? If not, the flag is
 * cleared and the next check starts afresh. */
static bool must_end(struct esi_process *p)
{
    if (p->is_doomed || p->is_ending)
        return true;
    /* seq_cst: as in the handler of the kill signal: the flag is cleared before the inbox is read, and a
     * signal that is pushed after that sets it again. */
    atomic_fetch_and_explicit(&p->flags, ~(uint32_t)ESI_FLAG_EXIT_SENT, memory_order_seq_cst);
    return esi_signals_must_end(p);
}

static void see_must_end(struct esi_worker *w, void *answer)
{
    struct esi_process *p = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (!p || atomic_load_explicit(&w->slice, memory_order_relaxed) != w->seen_slice || !must_end(p))
        return;
    atomic_fetch_or_explicit(&p->flags, ESI_FLAG_EXIT_SENT, memory_order_seq_cst);
    *(bool *)answer = true;
}

bool esi_worker_must_end(struct esi_worker *w)
{
    bool answer = false;
    esi_worker_look_at(w, see_must_end, &answer);
    return answer;
}

/* Takes a process that must end off the list of those that wait for the thread of `w`; NULL: there is none. A
 * process pinned by es_pin() stays: its resources may belong to that thread. */
static struct esi_process *take_killed(struct esi_worker *w, bool is_stuck)
{
    struct esi_process *found = NULL;
    pthread_spin_lock(&w->pinned_lock);
    ESI_LIST_EACH(it, &w->pinned)
    {
        struct esi_process *p = ESI_CONTAINER_OF(it, struct esi_process, in_queue);
        bool is_asked = atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_EXIT_SENT;
        const bool is_pinned_for_end = p->pin_count == 1 && p->extra && p->extra->is_pinned_for_end;
        /* The first has frames that must go on. The second would rather let its library's call fail. */
        if ((p->is_bound && p->is_ending) || (p->waits_in_library && !is_stuck))
            continue;
        if (is_asked && !is_stuck && esi_is_preempted_below_library(p))
            continue;
        if (is_pinned_for_end ? is_stuck : is_asked && !p->pin_count && must_end(p)) {
            found = p;
            break;
        }
    }
    if (found) {
        esi_list_remove(&found->in_queue);
        atomic_fetch_sub_explicit(&w->pinned_count, 1, memory_order_relaxed);
    }
    pthread_spin_unlock(&w->pinned_lock);
    return found;
}

void esi_worker_free_killed(struct esi_worker *w, bool is_stuck)
{
    for (struct esi_process *p; (p = take_killed(w, is_stuck));) {
        const bool ends_already = p->pin_count > 0;
        if (ends_already)
            esi_unpin_for_end(p);
        while (!ends_already && !p->is_doomed && !esi_signals_take(p, ESI_BUDGET)) {
        }
        if (p->is_bound) { /* none of its frames may run in another thread */
            esi_process_doom(p, es_from_atom(es_am_killed));
            esi_binding_end(p);
            p->was_interrupted |= p->waits_in_library;
            p->waits_in_library = p->is_deferring = false;
        }
        p->is_pinned = false;
        if (ends_already || p->is_deferring) /* it would go back to that thread */
            p->last_worker = NULL;
        esi_make_runnable(p, false);
    }
}

bool esi_worker_strand(struct esi_worker *w, uint32_t slice)
{
    bool done = false;
    pthread_mutex_lock(&w->handover);
    if (!atomic_load_explicit(&w->holds, memory_order_relaxed) && catch_outside(w, ESI_LOST_STRANDED)) {
        /* Read only now: before it was caught, the process may have come back, and the worker may have run
         * another one since. */
        struct esi_process *p = atomic_load_explicit(&w->current, memory_order_relaxed);
        if (p && !atomic_load_explicit(&w->holds, memory_order_relaxed) &&
            atomic_load_explicit(&w->slice, memory_order_relaxed) == slice && must_end(p)) {
            atomic_fetch_add_explicit(&esi_node.stranded_count, 1, memory_order_relaxed);
            atomic_fetch_sub_explicit(&esi_node.worker_count, 1, memory_order_relaxed);
            esi_worker_orphan_pinned(w, &w->is_stranded);
            bool was_first = esi_node_is_first(p);
            worker_end_for_others(p);
            esi_node_process_gone(was_first, 1);
            /* release: pairs with the handler of the kill signal. As ever, it does not interrupt a destructor. */
            atomic_store_explicit(&w->may_leave_stranded, !p->is_ending, memory_order_release);
            done = true;
        } else {
            /* A worker without a scheduler must see that when it enters the runtime. */
            bool has_one = atomic_load_explicit(&w->holds, memory_order_relaxed) != NULL;
            atomic_store_explicit(&w->lost, has_one ? ESI_LOST_NOT : ESI_LOST_SCHEDULER,
                                  memory_order_release);
        }
    }
    pthread_mutex_unlock(&w->handover);
    return done;
}

void esi_table_flush_own(struct esi_worker *w)
{
    esi_table_flush(w->scheduler);
}

/* ---------------------------------------------------------------- pinned processes */

void es_pin(void)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return;
    esi_pin_begin(self);
    esi_leave();
}

void es_unpin(void)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return;
    if (self->pin_count && --self->pin_count == 0)
        esi_pin_end(self);
    esi_leave();
}
