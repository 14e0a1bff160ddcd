/* leave.c - a process has left its stack: does what it asked for, and keeps the stack, or gives it back. */
#include "base/assert.h"
#include "base/probe.h"
#include "platform/stack_abandoned.h"
#include "proc/process/borrowers.h"
#include "proc/process/end_state.h"
#include "proc/process/limit_kill.h"
#include "proc/process/stack_quarantine.h"
#include "proc/schedule/default_stack.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/hibernate.h"
#include "proc/schedule/no_stack.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/slice.h"
#include "proc/schedule/thread_settings.h"
#include "proc/schedule/wait.h"
#include "proc/schedule/when_idle.h"
#include "proc/schedule/worker.h"

/* Two stacks that were given back are kept for the next processes that need the default size: their tops are in
 * the cache, and no pool is asked. A process that starts another needs two.
 * Not with sanitizers, which must see each stack being opened and closed. */
#define KEEPS_HOT_STACK (!ESI_ASAN && !ESI_TSAN)

static inline bool is_of_default_size(struct esi_process *p)
{
    return !p->extra || !p->extra->stack_size_bytes;
}

/* A process may end on another stack than it asked for: es_on_big_stack(). */
static inline bool is_default_stack(const struct esi_stack *stack)
{
    return !stack->is_reserve_open && !stack->is_abandoned && esi_default_stack_fits(stack);
}

/* The warning comes thousands of stacks before the limit, so few of them need to pay for the check. */
enum { OPENS_A_CHECK = 32 };
static __thread unsigned opened_count __attribute__((tls_model("initial-exec")));

/* Closes a kept stack that is too small, since the default has grown. */
static void close_if_outgrown(struct esi_scheduler *s, struct esi_stack **kept)
{
    if (*kept && !esi_default_stack_fits(*kept))
        esi_stack_close(&s->stacks, kept);
}

/* No spawn fails because stacks are kept out of use. False: none is. */
static bool release_unused_stack(void)
{
    if (esi_stack_quarantine_release())
        return true;
    struct esi_stack *stack = esi_abandoned_stack_take();
    if (!stack)
        return false;
    esi_stack_close(NULL, &stack);
    return true;
}

/* Not inlined: esi_has_stack() then saves no registers. */
static __attribute__((noinline)) bool give_new_stack(struct esi_worker *w, struct esi_process *p,
                                                     esi_fiber_entry *entry)
{
    close_if_outgrown(w->scheduler, &w->scheduler->hot_stack);
    close_if_outgrown(w->scheduler, &w->scheduler->second_hot_stack);
    struct esi_stack *stack;
    const size_t size = is_of_default_size(p) ? esi_default_stack_bytes() : p->extra->stack_size_bytes;
    es_err error = esi_stack_open(&w->scheduler->stacks, size, &stack);
    while (error != ES_OK && release_unused_stack())
        error = esi_stack_open(&w->scheduler->stacks, size, &stack);
    if (error != ES_OK) {
        esi_no_stack_note(p, error);
        return false;
    }
    if (++opened_count % OPENS_A_CHECK == 0)
        esi_no_stack_check_guards();
    esi_fiber_make(&p->fiber, stack, entry, p);
    return true;
}

/* NULL: the scheduler keeps no stack of the default size. */
static struct esi_stack *take_hot_stack(struct esi_worker *w)
{
    struct esi_stack *stack = w->scheduler->hot_stack;
    if (stack && esi_default_stack_fits(stack)) {
        w->scheduler->hot_stack = NULL;
        return stack;
    }
    stack = w->scheduler->second_hot_stack;
    if (stack && esi_default_stack_fits(stack)) {
        w->scheduler->second_hot_stack = NULL;
        return stack;
    }
    return NULL;
}

static inline __attribute__((always_inline)) void give_stack_back(struct esi_worker *w, struct esi_process *p)
{
    struct esi_stack *stack = p->fiber.stack;
    esi_assert(stack);
    p->fiber.stack = NULL;
    const bool may_keep = KEEPS_HOT_STACK && w->scheduler && is_default_stack(stack);
    if (may_keep && !w->scheduler->hot_stack)
        w->scheduler->hot_stack = stack;
    else if (may_keep && !w->scheduler->second_hot_stack)
        w->scheduler->second_hot_stack = stack;
    else
        esi_stack_close(w->scheduler ? &w->scheduler->stacks : NULL, &stack);
}

bool esi_has_stack(struct esi_worker *w, struct esi_process *p, esi_fiber_entry *entry)
{
    if (p->fiber.stack) {
        esi_hibernate_restore(p);
        return true;
    }
    struct esi_stack *stack = is_of_default_size(p) ? take_hot_stack(w) : NULL;
    if (!stack)
        return give_new_stack(w, p, entry);
    esi_fiber_make(&p->fiber, stack, entry, p);
    return true;
}

/* Puts the process to sleep. False: a signal came meanwhile, and it continues. After true it may already run
 * in another thread. */
static inline bool park(struct esi_process *p)
{
    if (!esi_inbox_park(&p->inbox))
        return false;
    /* seq_cst: pairs with esi_wake(), which sets its flag and then reads the inbox, and with
     * esi_signal_send(), which pushes into the inbox and then sets its flag. */
    if (!(atomic_load_explicit(&p->flags, memory_order_seq_cst) & (ESI_FLAG_WOKEN | ESI_FLAG_SIGNALS)))
        return true;
    return !esi_inbox_wake(&p->inbox); /* false from esi_inbox_wake(): another thread woke and queued it */
}

void esi_park_again(struct esi_process *p)
{
    if (!park(p))
        esi_make_runnable(p, false);
}

static inline __attribute__((always_inline)) void leave_to_sleep(struct esi_process *p)
{
    /* Signals that the process has taken and not yet handled are no longer in the inbox, so no other thread
     * would wake it for them. */
    if (p->taken || p->turning)
        esi_make_runnable(p, false);
    else if (!park(p))
        esi_make_runnable(p, true);
}

/* Not inlined, since that would make each yield longer. */
static __attribute__((noinline)) void leave_to_sleep_rarely(struct esi_process *p)
{
    leave_to_sleep(p);
}

void esi_go_to_sleep(struct esi_process *p)
{
    esi_show(p, p->suspend_count ? ES_STATE_SUSPENDED : ES_STATE_WAITING);
    leave_to_sleep(p);
}

void esi_sleep_doomed(struct esi_process *p)
{
    esi_show(p, ES_STATE_WAITING);
    esi_signals_set_aside(p);
    const bool is_cancelled = esi_process_runs_defers(p) && esi_kill_cancels_defers(p);
    if (is_cancelled || !park(p))
        esi_make_runnable(p, false);
}

/* False: `p` must go to sleep. It does not rest in the middle of its inbox, or while it is suspended. */
static inline bool leave_to_rest(struct esi_scheduler *s, struct esi_process *p)
{
    if (__builtin_expect(!s || !s->when_idle.first, 1))
        return false;
    return !p->suspend_count && !p->taken && !p->turning && esi_when_idle_rest(s, p);
}

/* As for a spawn. Otherwise many ends would look like computing to placement.c. */
enum { REDUCTIONS_AN_END = 20 };

/* Does what the process asked for when it left its stack. */
static __attribute__((noinline)) void leave_serve(struct esi_worker *w, struct esi_process *p)
{
    if (__builtin_expect(p->has_thread_settings, 0))
        esi_thread_settings_off(p);
    switch (p->request) {
    case ESI_REQUEST_YIELD:
        esi_show(p, ES_STATE_RUNNABLE);
        esi_make_runnable_after_turn(p);
        break;
    case ESI_REQUEST_GIVE_WAY:
        esi_show(p, ES_STATE_RUNNABLE);
        esi_make_runnable(p, false);
        break;
    case ESI_REQUEST_PARK: /* the process has published its state: wait.h */
        leave_to_sleep_rarely(p);
        break;
    case ESI_REQUEST_PARK_DOOMED:
        esi_sleep_doomed(p);
        break;
    case ESI_REQUEST_HIBERNATE:
        esi_hibernate_stack(p);
        esi_go_to_sleep(p);
        break;
    case ESI_REQUEST_REACT:
        give_stack_back(w, p);
        if (esi_process_may_react(p) && !p->suspend_count)
            esi_make_runnable(p, false);
        else if (!leave_to_rest(w->scheduler, p))
            esi_go_to_sleep(p);
        break;
    case ESI_REQUEST_BEGIN:
        give_stack_back(w, p);
        esi_make_runnable(p, false);
        break;
    case ESI_REQUEST_ENDED:
        if (w->scheduler)
            w->scheduler->placement.reductions += REDUCTIONS_AN_END;
        if (__builtin_expect(p->has_lent_stack, 0))
            esi_stack_quarantine_enter(p);
        if (p->fiber.stack)
            give_stack_back(w, p);
        esi_life.gone(p);
        break;
    case ESI_REQUEST_FREE_THREAD:
        esi_show(p, ES_STATE_RUNNABLE);
        esi_make_runnable(p, true);
        break;
    case ESI_REQUEST_BORROWERS:
        esi_borrowers_park(p);
        break;
    case ESI_REQUEST_FOLLOW_PARENT:
        give_stack_back(w, p);
        esi_borrower_follow(p);
        break;
    default:
        esi_assert(p->request == ESI_REQUEST_NONE);
    }
}

static inline __attribute__((always_inline)) void leave_finish(struct esi_worker *w)
{
    struct esi_process *left = w->leaving;
    if (!left)
        return;
    w->leaving = NULL;
    if (__builtin_expect(left->request == ESI_REQUEST_PARK && !left->has_thread_settings, 1))
        leave_to_sleep(left);
    else
        leave_serve(w, left);
}

void esi_arrived(struct esi_worker *w)
{
    leave_finish(w);
}

void esi_wait_end(struct esi_process *self)
{
    struct esi_worker *w = esi_worker_now();
    leave_finish(w);
    *w->errno_address = self->errno_value;
}
