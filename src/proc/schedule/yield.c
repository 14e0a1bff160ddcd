/* yield.c - a process yields, sleeps, hibernates, sets its priority and reads the clock. */
#include <sched.h>
#include <time.h>
#include "platform/clock.h"
#include "platform/random.h"
#include "proc/node/hooks.h"
#include "proc/process/end_change.h"
#include "proc/schedule/deferred_kill.h"
#include "proc/schedule/enter.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wait.h"

/* The watchdog may get this core only now, and can take the scheduler only from a thread outside the runtime. */
static void yield_core(void)
{
    esi_leave_here();
    sched_yield();
    esi_enter_here();
}

/* The holder of a lock keeps its thread. The others go on when the watchdog gives them another one. */
static inline void yield_give_way(struct esi_process *self)
{
    if (esi_worker_now()->use.lock_count && !esi_node_has_one_thread())
        yield_core();
    else if (!esi_kill_defer_yield(self))
        esi_switch_out(self, ESI_REQUEST_GIVE_WAY);
}

void es_yield(void)
{
    struct esi_process *self = esi_enter_here();
    if (!self) {
        sched_yield();
        return;
    }
    yield_give_way(self);
    esi_leave_here();
}

/* About the cost of a thousand edges of the control flow, in received messages: a turn is a quarter of a
 * millisecond. */
enum { REDUCTIONS_A_LOOK = 25 };

__thread int esi_preempt_edges_left;

void esi_preempt_point(void)
{
    struct esi_worker *w = esi_worker_now();
    /* relaxed: written by this thread alone. */
    if (!w || atomic_load_explicit(&w->in_runtime, memory_order_relaxed))
        return;
    struct esi_process *self = esi_enter_unscheduled();
    if (!self)
        return;
    /* its destructors or es_defer() functions run: they must not wait here */
    if (esi_process_cleans_up(self)) {
        esi_leave_here();
        return;
    }
    const bool was_interrupted = esi_process_was_interrupted(self);
    esi_end_mark_interrupted(self); /* if it ends here */
    if (!esi_node.is_sim)
        esi_enter_here();
    esi_charge(self, REDUCTIONS_A_LOOK);
    if (esi_process_is_doomed(self))
        esi_end_now(self);
    if (!was_interrupted)
        esi_end_unmark_interrupted(self);
    esi_leave_here();
}

static void sleep_in_thread(int64_t time_ms)
{
    struct timespec left = {.tv_sec = time_ms / 1000, .tv_nsec = time_ms % 1000 * 1000000};
    if (time_ms == ES_INFINITY)
        left = (struct timespec){.tv_sec = INT32_MAX};
    while (time_ms != 0 && (nanosleep(&left, &left) != 0 || time_ms == ES_INFINITY)) {
    }
}

void es_sleep(int64_t time_ms)
{
    struct esi_process *self = esi_enter();
    if (!self) {
        sleep_in_thread(time_ms > 0 || time_ms == ES_INFINITY ? time_ms : 0);
        return;
    }
    if (time_ms < 0 && time_ms != ES_INFINITY)
        esi_badarg(self, "sleep");
    if (time_ms == 0)
        yield_give_way(self);
    uint64_t deadline_ns = esi_deadline_in_ms(time_ms);
    const uint64_t since = esi_since_now();
    while (deadline_ns == ESI_NO_DEADLINE || esi_clock_now_ns() < deadline_ns)
        esi_wait_since(self, deadline_ns, since);
    esi_leave();
}

void es_hibernate(void)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return;
    int64_t before = self->mailbox.count;
    if (self->has_wait_hook)
        esi_before_wait_hook(self);
    while (!esi_signals_take(self, self->budget > 0 ? self->budget : 1) && !esi_process_is_doomed(self))
        esi_yield(self);
    if (esi_process_is_doomed(self))
        esi_end_now(self);
    if (!before && !self->mailbox.count && !self->suspend_count)
        esi_switch_out(self, ESI_REQUEST_HIBERNATE);
    else
        esi_yield(self);
    esi_leave();
}

uint64_t es_random(void)
{
    struct esi_process *self = esi_enter();
    uint64_t number = esi_random_u64();
    if (self)
        esi_leave();
    return number;
}

int64_t es_now_ns(void)
{
    return (int64_t)esi_clock_now_ns();
}

es_priority es_set_priority(es_priority priority)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return ES_PRIORITY_NORMAL;
    if ((unsigned)priority > ES_PRIORITY_MAX)
        esi_badarg(self, "set_priority");
    es_priority before = (es_priority)self->priority;
    self->priority = (uint8_t)priority;
    esi_leave();
    return before;
}
