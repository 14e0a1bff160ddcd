/* runnable.c - puts processes that can run where a scheduler finds them, and wakes a scheduler for them.
 *
 * scheduler.c takes them from there. */
#include "base/assert.h"
#include "platform/clock.h"
#include "platform/poller.h"
#include "proc/node/node.h"
#include "proc/schedule/placement.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/worker.h"

/* ---- schedulers that sleep ---- */

bool esi_scheduler_end_idle(struct esi_scheduler *s)
{
    if (!atomic_exchange_explicit(&s->is_idle, 0, memory_order_seq_cst))
        return false;
    int32_t before = atomic_fetch_sub_explicit(&esi_node.idle_count, 1, memory_order_seq_cst);
    esi_assert(before > 0);
    return true;
}

/* Wakes the worker that holds a sleeping scheduler: from the poller, or from its park. False: it is awake. */
static bool rouse(struct esi_scheduler *s)
{
    if (!esi_scheduler_end_idle(s))
        return false;
    struct esi_worker *holder = atomic_load_explicit(&s->holder, memory_order_acquire);
    if (atomic_load_explicit(&esi_node.polling, memory_order_seq_cst) == (uint32_t)s->index + 1)
        esi_poller_interrupt(esi_node.poller);
    if (holder)
        esi_park_wake(&holder->park);
    return true;
}

void esi_scheduler_rouse(struct esi_scheduler *s)
{
    rouse(s);
}

void esi_rouse_one(void)
{
    if (!atomic_load_explicit(&esi_node.idle_count, memory_order_seq_cst))
        return;
    for (int i = 0; i < esi_node.scheduler_count; i++) {
        struct esi_scheduler *s = &esi_node.schedulers[i];
        /* seq_cst: in the single total order this read comes after that of idle_count, and a scheduler that
         * announced itself is in it too. Another thread may wake that one first, for other work. */
        if (atomic_load_explicit(&s->is_idle, memory_order_seq_cst) && rouse(s))
            return;
    }
}

bool esi_rouse_is_useful(void)
{
    /* seq_cst: as in esi_rouse_one(). */
    return atomic_load_explicit(&esi_node.idle_count, memory_order_seq_cst) > esi_node.surplus_count;
}

/* S2 of steal.h. seq_cst: pairs with search_end_spinning() there. */
static bool rouse_is_needed(void)
{
    return esi_rouse_is_useful() && !atomic_load_explicit(&esi_node.spinning, memory_order_seq_cst);
}

/* ---- queues ---- */

/* relaxed: a hint. */
static bool rouse_is_due_for(struct esi_scheduler *s)
{
    const uint32_t waiting = (uint32_t)esi_scheduler_waiting(s);
    if (!waiting)
        return false;
    return waiting > atomic_load_explicit(&s->placement.wake_mask, memory_order_relaxed) ||
           esi_scheduler_starves(s);
}

void esi_rouse_for_waiting(void)
{
    if (!rouse_is_needed())
        return;
    for (int i = 0; i < esi_node.scheduler_count; i++)
        if (rouse_is_due_for(&esi_node.schedulers[i])) {
            esi_rouse_one();
            return;
        }
}

/* The queue has grown by `count` to `length`. Wakes one scheduler for each ESI_WAKE_NS of work. relaxed: a hint. */
static void rouse_for(struct esi_scheduler *s, int32_t count, int32_t length)
{
    const uint32_t mask = atomic_load_explicit(&s->placement.wake_mask, memory_order_relaxed);
    if (((uint32_t)length & mask) < (uint32_t)count && rouse_is_needed())
        esi_rouse_one();
}

void esi_runq_push(struct esi_scheduler *s, struct esi_process *p)
{
    rouse_for(s, 1, esi_runq_put(&s->runq, p));
}

void esi_runq_push_all(struct esi_scheduler *s, struct esi_list *list)
{
    if (esi_list_is_empty(list))
        return;
    int32_t count;
    const int32_t length = esi_runq_put_all(&s->runq, list, &count);
    rouse_for(s, count, length);
}

bool esi_scheduler_has_backlog(struct esi_scheduler *s)
{
    int32_t length = esi_scheduler_waiting(s);
    /* A holder may lose its core while it has the lock. No steal succeeds until it is back, so the others
     * sleep. The watchdog asks again at its next tick. */
    if (length > 0 && esi_scheduler_starves(s))
        return !esi_spin_is_held(&s->runq.lock);
    return length > 1 && esi_placement_state(s) != ESI_PLACEMENT_KEEPS;
}

void esi_scheduler_update_placement(struct esi_scheduler *s, uint64_t now_ns)
{
    const enum esi_placement_state before = esi_placement_state(s);
    esi_placement_update(s, now_ns);
    const enum esi_placement_state state = esi_placement_state(s);
    s->bypasses_next = state == ESI_PLACEMENT_SHARES && !s->placement.keeps_next && esi_placement_is_warm();
    struct esi_process *left = s->bypasses_next ? NULL : esi_shared_next_take(s);
    if (left && s->next)
        esi_runq_push(s, left);
    else if (left)
        s->next = left;
    if (state != before && esi_scheduler_has_backlog(s) && esi_rouse_is_useful())
        esi_rouse_one();
}

/* ---- processes ---- */

static __attribute__((noinline)) void runnable_bypass_next(struct esi_scheduler *s, struct esi_process *p)
{
    if (esi_node.is_sim) {
        esi_runq_push(s, p);
        return;
    }
    /* seq_cst: S2 of steal.h; it also pairs with esi_shared_next_take(). This thread has put `before` there, or has
     * got the scheduler since. */
    struct esi_process *before = atomic_exchange_explicit(&s->shared_next, p, memory_order_seq_cst);
    if (before && s->is_gathering)
        esi_list_push_back(&s->woken, &before->in_queue);
    else if (before)
        esi_runq_push(s, before);
    else if (!s->is_gathering)
        rouse_for(s, 1, 1);
}

/* Queues a runnable process: on the caller's scheduler. A thread that holds no scheduler uses the first
 * one. */
void esi_make_runnable(struct esi_process *p, bool is_next)
{
    esi_check(!esi_list_is_linked(&p->in_queue));
    esi_process_show(p, ES_STATE_RUNNABLE);
    struct esi_worker *w = esi_worker_here();
    struct esi_scheduler *s = w ? w->scheduler : NULL;
    if (!s) {
        esi_runq_push(&esi_node.schedulers[0], p);
        esi_rouse_one();
        return;
    }
    struct esi_process *before = s->next;
    if (!is_next) {
        esi_runq_push(s, p);
        return;
    }
    if (s->bypasses_next) {
        runnable_bypass_next(s, p);
        return;
    }
    s->next = p;
    if (!before)
        return;
    if (s->is_gathering)
        esi_list_push_back(&s->woken, &before->in_queue);
    else
        esi_runq_push(s, before);
}

void esi_woken_gather(void)
{
    struct esi_worker *w = esi_worker_here();
    if (!w || !w->scheduler)
        return;
    esi_check(!w->scheduler->is_gathering);
    w->scheduler->is_gathering = true;
}

void esi_woken_queue(void)
{
    struct esi_worker *w = esi_worker_here();
    if (!w || !w->scheduler)
        return;
    esi_check(w->scheduler->is_gathering);
    w->scheduler->is_gathering = false;
    esi_runq_push_all(w->scheduler, &w->scheduler->woken);
}

void esi_events_gather(struct esi_gathering *saved)
{
    struct esi_worker *w = esi_worker_here();
    struct esi_scheduler *s = w ? w->scheduler : NULL;
    *saved = (struct esi_gathering){0};
    if (!s || esi_node.is_sim)
        return;
    *saved = (struct esi_gathering){s, s->next, s->bypasses_next};
    s->next = NULL;
    s->bypasses_next = false;
    esi_woken_gather();
}

void esi_events_queue(const struct esi_gathering *saved)
{
    struct esi_scheduler *s = saved->scheduler;
    if (!s)
        return;
    if (s->next)
        esi_list_push_back(&s->woken, &s->next->in_queue);
    s->next = saved->next;
    s->bypasses_next = saved->bypasses_next;
    s->is_gathering = false;
    if (esi_list_is_empty(&s->woken))
        return;
    s->has_given_turn = true;
    int32_t count;
    const int32_t length = esi_runq_put_events(&s->runq, &s->woken, &count);
    rouse_for(s, count - 1, length - 1); /* the first one runs here */
}

/* `p` has returned from a blocking call, and its thread waits for a scheduler. That is an event like one of a
 * descriptor. It goes to a scheduler that sleeps, if there is one. relaxed: a hint. */
static __attribute__((noinline)) void runnable_after_blocking(struct esi_process *p)
{
    const int count = esi_node.scheduler_count, first = p->last_worker->index % count;
    struct esi_scheduler *s = &esi_node.schedulers[first];
    for (int i = 0; i < count; i++) {
        struct esi_scheduler *other = &esi_node.schedulers[(first + i) % count];
        if (atomic_load_explicit(&other->is_idle, memory_order_relaxed)) {
            s = other;
            break;
        }
    }
    struct esi_list one;
    int32_t put_count;
    esi_list_init(&one);
    esi_list_push_back(&one, &p->in_queue);
    esi_runq_put_events(&s->runq, &one, &put_count);
    rouse(s);
}

void esi_make_runnable_after_turn(struct esi_process *p)
{
    struct esi_scheduler *s = esi_worker_here()->scheduler, *there = s;
    if (!s && p->affinity) {
        runnable_after_blocking(p);
        return;
    }
    if (esi_node.scheduler_count > 1 && s && p->budget <= 0) {
        /* A scheduler from which all else is stolen picks rarely. It must decide before `p` is stolen, too. */
        const uint64_t now_ns = esi_clock_now_ns();
        esi_scheduler_update_placement(s, now_ns);
        there = p->affinity ? s : esi_placement_of_sender(s, now_ns);
    }
    if (there == s) {
        esi_make_runnable(p, false);
        return;
    }
    esi_runq_push(there, p);
    esi_scheduler_rouse(there);
}

/* Queues a new process near its parent, which runs here. A thread that holds no scheduler queues it like any
 * other process. */
void esi_make_runnable_new(struct esi_process *p)
{
    struct esi_worker *w = esi_worker_here();
    struct esi_scheduler *s = w ? w->scheduler : NULL;
    const bool is_next = s && !s->next && !atomic_load_explicit(&s->shared_next, memory_order_relaxed);
    if (!s || is_next || p->priority != ES_PRIORITY_NORMAL || esi_node.is_sim) {
        esi_make_runnable(p, is_next);
        return;
    }
    esi_process_show(p, ES_STATE_RUNNABLE);
    rouse_for(s, 1, esi_runq_put_young(&s->runq, p));
}
