/* proc/schedule/deferred_kill.c - decides whether a killed process continues to a safe point. */
#include "proc/schedule/deferred_kill.h"

#include "platform/clock.h"
#include "platform/thread_clock.h"
#include "proc/fault/panic.h"
#include "proc/libc/check.h"
#include "proc/process/defer.h"
#include "proc/process/end_state.h"
#include "proc/process/limit_kill.h"
#include "proc/schedule/library_wait.h"

/* The grace period in a simulated world, whose clock does not advance meanwhile. */
enum { SIMULATED_CALLS_MAX = 10000 };

/* One second, in the units of esi_since_now(). */
enum { GRACE_UNITS = ESI_NS_PER_S >> 20 };

static void kill_defer(struct esi_worker *w)
{
    if (esi_kill_is_deferred(w))
        return;
    w->deferred_count = 0;
    w->used_when_overdue_ns = 0;
    w->deferred_slice = w->slice;
}

/* Signals that were sent during the grace period arrive late if the thread has waited for a core. So the library
 * gets some processor time for its unlock, from the first overdue signal on. */
static bool unlock_may_come(struct esi_worker *w)
{
    enum { UNLOCK_NS = 5000000 };
    const int64_t used_ns = esi_thread_cpu_ns(w->tid);
    if (!w->used_when_overdue_ns)
        w->used_when_overdue_ns = used_ns;
    return used_ns > 0 && used_ns - w->used_when_overdue_ns < UNLOCK_NS;
}

/* A replacement of libc may have taken a lock that it has not counted yet. */
bool esi_kill_defer_interrupt(struct esi_worker *w, uintptr_t pc, bool is_below_library)
{
    if (esi_kill_is_overdue(w))
        return is_below_library && w->use.lock_count > 0 && unlock_may_come(w);
    if (!is_below_library && w->use.lock_count == 0)
        return esi_checks_hold(pc);
    kill_defer(w);
    return true;
}

/* A suspended process waits, and a redirected call has its own rules: library_wait.h. */
static bool process_may_continue(const struct esi_process *p)
{
    return !esi_process_is_doomed(p) && !p->suspend_count && !esi_waits_in_library(p);
}

/* Is the time slice over, on a scheduler that would stall for the rest of the grace period? */
static bool worker_delays_others(const struct esi_worker *w)
{
    if (!w->scheduler || esi_node.is_sim)
        return false;
    if (!esi_node.is_driven && !esi_spares_are_at_limit())
        return false;
    return w->scheduler->turn_ticks >= ESI_TICKS_A_TURN;
}

bool esi_kill_grace_continues(struct esi_process *self)
{
    struct esi_process_extra *extra = esi_process_extra(self);
    if (!extra)
        return false;
    const uint16_t now = (uint16_t)(esi_since_now() | 1);
    if (!extra->kill_deferred_since)
        extra->kill_deferred_since = now;
    return (uint16_t)(now - extra->kill_deferred_since) < GRACE_UNITS;
}

__attribute__((noinline)) bool esi_kill_defer_pending(struct esi_process *self)
{
    struct esi_worker *w = esi_worker_here();
    const struct esi_frame at = ESI_FRAME_OF_CALLER();
    if (!process_may_continue(self) || !esi_callers_at(&at, esi_span_of(self)).library)
        return false;
    if (!esi_kill_is_deferred(w) && !esi_signals_must_end(self))
        return false;
    kill_defer(w);
    w->deferred_count++;
    const bool is_over = esi_node.is_sim ? w->deferred_count > SIMULATED_CALLS_MAX : esi_kill_is_overdue(w);
    if (!is_over && !worker_delays_others(w))
        return true;
    if (!is_over && esi_kill_grace_continues(self))
        w->deferred_slice--; /* esi_kill_defer_resume() defers it again */
    else
        esi_kill_deliver(self);
    return false;
}

bool esi_is_preempted_below_library(const struct esi_process *p)
{
    if (p->request != ESI_REQUEST_YIELD && p->request != ESI_REQUEST_GIVE_WAY)
        return false;
    if (!process_may_continue(p) || !p->fiber.stack || !p->fiber.sp || p->is_hibernated != ESI_AWAKE)
        return false;
    return esi_callers_of_fiber(&p->fiber).library != 0;
}

/* Only signals that were examined are handled. The flags are cleared first, as in esi_signals_take(), so a later
 * signal sets them again. */
void esi_kill_defer_resume(struct esi_worker *w, struct esi_process *p)
{
    p->flags &= ~(uint32_t)ESI_FLAG_SIGNALS;
    esi_exit_signal_forget(p);
    if (esi_signals_must_end(p))
        kill_defer(w);
    else if (p->taken)
        esi_signals_take(p, ESI_BUDGET);
    if (!p->taken)
        return;
    p->flags |= ESI_FLAG_SIGNALS;
    esi_exit_signal_note(p);
}

bool esi_kill_is_pending(struct esi_process *p)
{
    if (esi_process_is_doomed(p))
        return !esi_kept_defers_have_time(p);
    esi_exit_signal_forget(p);
    if (esi_signals_must_end(p))
        return true;
    if (esi_limit_kill_is_unhandled(p))
        esi_exit_signal_note(p);
    return false;
}

void esi_kill_deliver(struct esi_process *self)
{
    esi_signals_gather(self);
    while (self->taken && !esi_process_is_doomed(self))
        esi_signals_take(self, ESI_BUDGET);
}
