/* proc/schedule/stranded.c - lets a stranded process end when its code comes back, and its thread serve
 * again. */
#include "proc/schedule/stranded.h"

#include <unistd.h>
#include "base/assert.h"
#include "platform/clock.h"
#include "proc/process/end_change.h"
#include "proc/process/handler.h"
#include "proc/schedule/library_wait.h"

/* A worker's `handover` and the node's lock are taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static _Atomic(int) handler_count, stuck_handler_count;

void esi_stranded_lock(void)
{
    pthread_mutex_lock(&lock);
}

void esi_stranded_unlock(void)
{
    pthread_mutex_unlock(&lock);
}

void esi_stranded_begin(struct esi_worker *w)
{
    esi_assert(!esi_worker_is_stranded(w));
    w->stranded_ns = esi_clock_now_ns();
    w->has_stranded_handler = esi_handler_route(esi_worker_current_id(w)) != NULL;
    handler_count += w->has_stranded_handler;
}

void esi_stranded_set_stuck_handlers(int count)
{
    stuck_handler_count = count;
}

/* The stuck ones were counted up to a second ago, and may have returned since. */
int esi_stranded_waiting_handlers(void)
{
    const int count = handler_count - stuck_handler_count;
    return count > 0 ? count : 0;
}

/* relaxed: a thread that the end of `p` wakes is ordered by that signal. */
void esi_stranded_let_continue(struct esi_worker *w, const struct esi_process *p)
{
    esi_assert(!w->may_leave_stranded);
    atomic_store_explicit(&w->continues_stranded, !esi_process_is_ending(p), memory_order_relaxed);
}

/* As ever, the kill signal does not interrupt a destructor. release: pairs with its handler. */
void esi_stranded_allow_interrupt(struct esi_worker *w)
{
    atomic_store_explicit(&w->may_leave_stranded, w->continues_stranded, memory_order_release);
}

bool esi_stranded_abandon(struct esi_worker *w)
{
    pthread_mutex_lock(&lock);
    pthread_spin_lock(&w->pinned_lock);
    const bool is_stranded = esi_worker_is_stranded(w);
    w->is_abandoned = is_stranded;
    pthread_spin_unlock(&w->pinned_lock);
    pthread_mutex_unlock(&lock);
    atomic_store_explicit(&w->may_leave_stranded, false, memory_order_relaxed);
    atomic_store_explicit(&w->continues_stranded, false, memory_order_relaxed);
    return is_stranded;
}

/* A node that stops reads stranded_count under its lock, and then waits for all other processes. */
static bool stranded_rejoin_node(struct esi_worker *w)
{
    pthread_mutex_lock(&esi_node.lock);
    /* acquire: a thread that sees a later node up sees that its own one has abandoned it. */
    const bool is_up = atomic_load_explicit(&esi_node.state, memory_order_acquire) == ESI_NODE_UP;
    pthread_spin_lock(&w->pinned_lock);
    esi_assert(esi_worker_is_stranded(w));
    const bool rejoins = is_up && !w->is_abandoned;
    if (rejoins) {
        handler_count -= w->has_stranded_handler;
        w->stranded_ns = 0;
    }
    pthread_spin_unlock(&w->pinned_lock);
    if (rejoins) {
        atomic_fetch_sub_explicit(&esi_node.stranded_count, 1, memory_order_relaxed);
        atomic_fetch_add_explicit(&esi_node.worker_count, 1, memory_order_relaxed);
    }
    pthread_mutex_unlock(&esi_node.lock);
    return rejoins;
}

/* A process sleeps and is woken through its inbox. The signals that arrive are answered at its end. */
static void stranded_reopen(struct esi_process *p)
{
    esi_end_mark_stranded(p);
    esi_exit_signal_forget(p); /* the watchdog must not interrupt the destructors */
    esi_libc_wait_abandon(p);  /* it has ended for the others: its code must not go on */
    esi_process_show(p, ES_STATE_RUNNING);
    esi_inbox_open(&p->inbox);
}

void esi_stranded_lock_resources(const struct esi_process *p)
{
    pthread_mutex_lock(&p->last_worker->handover);
}

void esi_stranded_unlock_resources(const struct esi_process *p)
{
    pthread_mutex_unlock(&p->last_worker->handover);
}

void esi_stranded_come_back(struct esi_worker *w)
{
    pthread_mutex_lock(&lock);
    pthread_mutex_lock(&w->handover);
    const bool rejoins = stranded_rejoin_node(w);
    /* relaxed: others read `lost` again under `handover`. */
    atomic_store_explicit(&w->may_leave_stranded, false, memory_order_relaxed);
    atomic_store_explicit(&w->continues_stranded, false, memory_order_relaxed);
    if (rejoins) {
        stranded_reopen(atomic_load_explicit(&w->current, memory_order_relaxed));
        atomic_store_explicit(&w->lost, ESI_LOST_SCHEDULER, memory_order_relaxed);
    }
    pthread_mutex_unlock(&w->handover);
    pthread_mutex_unlock(&lock);
    /* The pools and queues that the end of a process needs are gone, or about to go. */
    while (!rejoins)
        pause();
}
