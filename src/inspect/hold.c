/* hold.c - finds a process asleep, in a queue or on a thread, and holds it there.
 *
 * I1  The thread that clears the mark WAITING of an inbox, or takes a process out of a queue, is the only one
 *     that may park, queue or run that process, until it does so.
 * I2  A process shows WAITING or SUSPENDED before it is parked, and RUNNABLE before it is queued.
 * I3  Under `pinned_lock`, `pinned_count` is the length of `pinned`.
 *
 * I1 and I2 hold for whichever process has the control block, also for one that ends. */
#include "inspect/hold.h"

#include <time.h>
#include "base/assert.h"
#include "deadlock/read_process_wait.h"
#include "proc/node/node.h"
#include "proc/node/outside.h"
#include "proc/process/end_state.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/worker_slots.h"

enum { PAUSE_NS = 200000, ATTEMPTS_MAX = 800 };

struct attempt {
    struct esi_process *process;
    uint64_t id;
    esi_held_visit *visit;
    void *context;
    enum esi_hold_result result;
};

bool esi_inspect_enter(void)
{
    return esi_enter() || esi_outside_enter();
}

void esi_inspect_leave(void)
{
    if (esi_worker_self())
        esi_leave();
    else
        esi_outside_leave();
}

void esi_hold_pause(void)
{
    nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
}

/* The caller holds the control block, which may belong to a later process by now. */
static void attempt_visit(struct attempt *attempt, struct esi_worker *worker, bool is_asleep)
{
    esi_assert(attempt->result == ESI_HOLD_AGAIN); /* one visit at most */
    struct esi_process *p = attempt->process;
    const bool lives = esi_process_is(p, attempt->id) && !esi_process_is_doomed(p);
    if (lives)
        attempt->visit(&(struct esi_held){p, worker, is_asleep, worker ? worker->tid : 0}, attempt->context);
    attempt->result = lives ? ESI_HOLD_DONE : ESI_HOLD_GONE;
}

/* I1: neither a sender nor a scheduler can make `p` run. */
static void process_assert_taken(struct esi_process *p)
{
    esi_assert(!esi_inbox_is_waiting(&p->inbox));
    esi_assert(!esi_list_is_linked(&p->in_queue));
}

/* For a process that the caller has taken as in I1, and gives back afterwards. */
static void attempt_visit_taken(struct attempt *attempt, bool is_asleep)
{
    struct esi_process *p = attempt->process;
    const unsigned state = p->state;
    if (is_asleep) /* I2 */
        esi_assert(state == ES_STATE_WAITING || state == ES_STATE_SUSPENDED);
    else
        esi_assert(state == ES_STATE_RUNNABLE);
    process_assert_taken(p);
    attempt_visit(attempt, NULL, is_asleep);
    process_assert_taken(p);
    esi_assert(p->state == state);
}

static void attempt_asleep(struct attempt *attempt)
{
    esi_waits_lock();
    if (esi_inbox_wake(&attempt->process->inbox)) {
        attempt_visit_taken(attempt, true);
        esi_park_again(attempt->process);
    }
    esi_waits_unlock();
}

/* `w` is the calling thread, or cannot enter the runtime. */
static void attempt_caught(struct esi_worker *w, void *context)
{
    struct attempt *attempt = context;
    if (!w->current)
        return;
    if (w->current == attempt->process)
        attempt_visit(attempt, w, false);
    else if (w->scheduler && w->scheduler->next == attempt->process)
        attempt_visit(attempt, NULL, false);
}

/* A hint. */
__attribute__((noinline, no_sanitize("thread"))) static bool worker_seems_to_have(struct esi_worker *w,
                                                                                  const struct esi_process *p)
{
    const volatile struct esi_scheduler *scheduler = w->holds;
    return !w->in_runtime && (w->current == p || (scheduler && scheduler->next == p));
}

static bool worker_remove_pinned(struct esi_worker *w, struct esi_process *p, int64_t *steps)
{
    if (!w->pinned_count)
        return false;
    pthread_spin_lock(&w->pinned_lock);
    const struct esi_list *it = w->pinned.next;
    for (; it != &w->pinned && it != &p->in_queue; it = it->next) {
        *steps -= 1;
        if (*steps <= 0)
            break;
    }
    const bool is_found = it == &p->in_queue;
    if (is_found) {
        esi_assert(w->pinned_count > 0); /* I3 */
        esi_list_remove(&p->in_queue);
        w->pinned_count--;
    }
    pthread_spin_unlock(&w->pinned_lock);
    return is_found;
}

static bool scheduler_remove(struct esi_scheduler *s, struct esi_process *p, int64_t *steps)
{
    struct esi_process *expected = p;
    /* Pairs with the release by which runnable.c fills the slot. */
    const bool was_next = atomic_compare_exchange_strong(&s->shared_next, &expected, NULL);
    if (was_next)
        return true;
    return esi_runq_remove(&s->runq, p, steps);
}

static void attempt_awake(struct attempt *attempt, int64_t *steps)
{
    struct esi_process *p = attempt->process;
    const struct esi_worker *self = esi_worker_self();
    bool is_removed = false;
    for (struct esi_worker *w = esi_worker_next_active(0); w && !is_removed;
         w = esi_worker_next_active(w->index + 1)) {
        if (w == self)
            attempt_caught(w, attempt);
        else if (worker_seems_to_have(w, p))
            esi_worker_look_at(w, attempt_caught, attempt);
        if (attempt->result != ESI_HOLD_AGAIN)
            return;
        is_removed = worker_remove_pinned(w, p, steps);
    }
    for (int i = 0; i < esi_node.scheduler_count && !is_removed && p->state == ES_STATE_RUNNABLE; i++)
        is_removed = scheduler_remove(&esi_node.schedulers[i], p, steps);
    if (is_removed) {
        attempt_visit_taken(attempt, false);
        esi_make_runnable(p, false);
    }
}

enum esi_hold_result esi_hold_try(es_pid pid, int64_t *steps, esi_held_visit *visit, void *context)
{
    if (pid.node || !pid.id)
        return ESI_HOLD_GONE;
    struct esi_process *p = esi_process_slot(pid.id);
    if (!p || !esi_process_is(p, pid.id) || p->inbox == ESI_INBOX_CLOSED)
        return ESI_HOLD_GONE;
    struct attempt attempt = {p, pid.id, visit, context, ESI_HOLD_AGAIN};
    if (esi_inbox_is_waiting(&p->inbox)) {
        attempt_asleep(&attempt);
    } else {
        pthread_rwlock_rdlock(&esi_workers_lock);
        attempt_awake(&attempt, steps);
        pthread_rwlock_unlock(&esi_workers_lock);
    }
    return attempt.result;
}

bool esi_process_hold(es_pid pid, esi_held_visit *visit, void *context)
{
    int64_t steps = ESI_HOLD_STEPS;
    for (int i = 0; i < ATTEMPTS_MAX; i++) {
        if (!esi_inspect_enter())
            return false;
        const enum esi_hold_result result = esi_hold_try(pid, &steps, visit, context);
        esi_inspect_leave();
        if (result != ESI_HOLD_AGAIN)
            return result == ESI_HOLD_DONE;
        esi_hold_pause();
    }
    return false;
}
