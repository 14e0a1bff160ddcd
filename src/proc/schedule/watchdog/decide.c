/* proc/schedule/watchdog/decide.c - the watchdog's rules for a worker whose process has not come back.
 *
 *   at its second tick:
 *                  its turn is over
 *   blocked in the kernel after 2 ms, or a tick after its turn while a timer is due, or for 4 ms while others wait
 *   in its queue, or for 10 ms:
 *                  its scheduler goes to a spare thread (worker_threads.c). A second later a report names the
 *                  process, its place in the code, and how long it ran. A node that the program's loop drives
 *                  stays in that thread: there the report comes after 100 ms, and nothing else happens
 *   it has waited for a second for a lock that an ended process may have held:
 *                  a report names the waiters and that process (proc/fault/lock_wait.h)
 *   a signal that ends it has waited 10 ms:
 *                  the thread gets the kill signal, in bursts, each tick, until its handler finds it in code
 *                  that can be left (fault.c). Under a lock or below a library it has 1 s (deferred_kill.h)
 *   1 s after that its process counts as ended: stranded (worker_threads.c). When its call returns, it ends
 *                  (stranded.h)
 *   another process asks whether it is alive, and it has computed for 5 ms since, or sleeps in the kernel:
 *                  the watchdog answers for it (proc/call/alive.c)
 *   others share its thread, and a signal that ends them has arrived:
 *                  they end in another thread (evict.h) */
#include "proc/schedule/watchdog/decide.h"

#include <sys/param.h>
#include "base/assert.h"
#include "proc/schedule/worker.h"

enum {
    SLOW_AFTER_NS = 50000000,
    HALF_TURN_NS = ESI_TURN_NS / 2,
    HANDOVER_NS = 10000000,
    HANDOVER_FROM_A_QUEUE_NS = 4000000,
    ANSWER_AFTER_NS = 5000000, /* of processor time */
    KILL_AFTER_NS = 10000000,
    STRAND_AFTER_NS = 1000000000,
    STRANDED_CHECK_NS = 500000000,
    LOCK_CHECK_NS = 1000000000,
    LONG_JOB_BACKOFF_MAX_NS = 1000000000,
    REPORT_AFTER_NS = 1000000000,
    REPORT_DRIVEN_AFTER_NS = 100000000, /* sooner, because no other thread takes over */
    PLACE_AFTER_NS = 1000000,           /* of processor time */
    PLACE_WAIT_NS = 500000000,          /* a thread may wait that long for a core before it can answer */
};

/* The rules change a copy of the state. Once they have used a reading that is missing, their result is dropped. */
struct decision {
    struct esi_watch_state state;
    const struct esi_watch_sample *sample;
    const struct esi_watch_round *round;
    struct esi_watch_plan plan;
};

static struct esi_watch_plan decision_take(void (*rules)(struct decision *), struct esi_watch_state *state,
                                           const struct esi_watch_sample *sample,
                                           const struct esi_watch_round *round)
{
    struct decision d = {.state = *state, .sample = sample, .round = round};
    rules(&d);
    if (d.plan.missing_reading)
        return (struct esi_watch_plan){.missing_reading = d.plan.missing_reading};
    const unsigned handovers = ESI_ACT_HAND_OVER | ESI_ACT_HAND_OVER_BLOCKED;
    if (d.plan.actions & handovers)
        esi_assert(sample->has_scheduler);
    if (d.plan.actions & ESI_ACT_STRAND)
        esi_assert(!sample->has_scheduler);
    *state = d.state;
    return d.plan;
}

/* Returns the sample, from which the caller takes that reading. */
static const struct esi_watch_sample *decision_read(struct decision *d, enum esi_watch_reading reading)
{
    if (!(d->sample->readings & reading) && !d->plan.missing_reading)
        d->plan.missing_reading = reading;
    return d->sample;
}

static uint64_t decision_used_ns(struct decision *d)
{
    return decision_read(d, ESI_READING_USED)->used_ns;
}

static uint64_t decision_ran_ns(const struct decision *d)
{
    return esi_watch_ran_ns(&d->state, d->sample, d->round);
}

uint64_t esi_watch_ran_ns(const struct esi_watch_state *state, const struct esi_watch_sample *sample,
                          const struct esi_watch_round *round)
{
    return sample->is_running ? round->lived_ns - state->slice_since_ns : 0;
}

bool esi_watch_needs_ticks(const struct esi_watch_state *state, const struct esi_watch_sample *sample,
                           const struct esi_watch_round *round)
{
    if (!sample->is_running)
        return false;
    if (sample->has_scheduler || state->kill_since_ns)
        return true;
    return esi_watch_ran_ns(state, sample, round) < SLOW_AFTER_NS;
}

/* ---- the thread ---- */

/* Does the thread sleep in the kernel? Without /proc: has it used no processor time since it was last checked?
 * That also holds for a thread that waits for a core, so the answer must not decide about a signal or a report. */
static bool thread_seems_blocked(struct decision *d)
{
    struct esi_watch_state *s = &d->state;
    const enum esi_thread_state state = decision_read(d, ESI_READING_THREAD_STATE)->thread_state;
    if (state != ESI_THREAD_UNKNOWN)
        return state == ESI_THREAD_BLOCKED;
    if (s->checked_at_ns != d->round->now_ns) {
        const uint64_t used_ns = decision_used_ns(d);
        s->has_computed = used_ns != s->used_at_check_ns;
        s->used_at_check_ns = used_ns;
        s->checked_at_ns = d->round->now_ns;
    }
    return !s->has_computed;
}

/* Is the code of the process blocked, and not the runtime? */
static bool process_is_blocked(struct decision *d)
{
    return !d->sample->is_in_runtime && thread_seems_blocked(d);
}

/* A signal makes a blocking call fail with EINTR, also one that is over and only waits for a core. So the thread
 * must have computed since the report became due, and must still do so. Without /proc its clock must run now. */
static bool thread_surely_computes(struct decision *d)
{
    if (decision_used_ns(d) - d->state.used_at_place_ns < PLACE_AFTER_NS)
        return false;
    const enum esi_thread_state state = decision_read(d, ESI_READING_THREAD_STATE)->thread_state;
    if (state != ESI_THREAD_UNKNOWN)
        return state == ESI_THREAD_RUNNABLE;
    return decision_read(d, ESI_READING_CLOCK_RUNS)->clock_runs;
}

/* ---- turns ---- */

/* Forgets the last turn if another has begun. */
static void turn_track(struct decision *d)
{
    struct esi_watch_state *s = &d->state;
    if (!d->sample->is_running) {
        s->slice = d->sample->slice - 1;
        return;
    }
    if (d->sample->slice == s->slice)
        return;
    s->slice = d->sample->slice;
    s->slice_since_ns = d->round->lived_ns;
    s->kill_since_ns = 0;
    s->place_since_ns = 0;
    s->used_when_asked_ns = 0;
    s->check_long_job_at_ns = 0;
    s->check_lock_at_ns = LOCK_CHECK_NS;
    s->is_reported = false;
    d->plan.actions |= ESI_ACT_FORGET_PLACE;
}

static bool turn_has_mostly_waited(struct decision *d)
{
    return decision_used_ns(d) - d->state.used_at_tick_ns < HALF_TURN_NS;
}

static bool handover_is_possible(const struct decision *d)
{
    if (d->round->is_driven || d->round->handovers == ESI_WATCH_FORBIDDEN)
        return false;
    return d->sample->has_scheduler;
}

/* No two ticks see the same call of a millisecond or less. So a quick check follows if the thread has mostly not
 * computed since the last tick, and is blocked now. */
static void turn_suspect_short_calls(struct decision *d)
{
    if (!handover_is_possible(d) || decision_ran_ns(d) >= ESI_WATCH_TICK_NS)
        return;
    if (d->round->quick_checks || !d->sample->has_waiting)
        return;
    if (turn_has_mostly_waited(d) && process_is_blocked(d))
        d->plan.actions |= ESI_ACT_CHECK_QUICKLY;
}

/* A tick does not end the turn of a process that has mostly waited for a core since the tick before. */
static void turn_count_tick(struct decision *d)
{
    const uint32_t ticks = d->sample->turn_ticks + 1;
    if (ticks == ESI_TICKS_A_TURN && turn_has_mostly_waited(d) && !thread_seems_blocked(d))
        return;
    d->state.used_at_tick_ns = decision_used_ns(d);
    d->plan.actions |= ESI_ACT_COUNT_TICK;
    if (ticks >= ESI_TICKS_A_TURN)
        d->plan.actions |= ESI_ACT_END_TURN;
}

static void turn_rules(struct decision *d)
{
    turn_track(d);
    if (!d->sample->is_running)
        return;
    if (decision_ran_ns(d) == 0)
        d->state.used_when_seen_ns = d->sample->has_scheduler ? decision_used_ns(d) : 0;
    turn_suspect_short_calls(d);
    if (d->sample->has_scheduler && d->round->is_tick)
        turn_count_tick(d);
}

/* ---- handovers ---- */

/* The process computes: must it give its scheduler up now? The more such processes come one after the other,
 * the longer the queue behind them waits. */
static bool handover_is_due(const struct decision *d)
{
    const uint64_t ran_ns = decision_ran_ns(d);
    if (d->round->handovers == ESI_WATCH_FORCED || ran_ns >= HANDOVER_NS)
        return true;
    if (d->sample->has_backlog && ran_ns >= HANDOVER_FROM_A_QUEUE_NS)
        return true;
    return d->sample->turn_ticks > ESI_TICKS_A_TURN && d->sample->next_timer_ns <= d->round->now_ns;
}

static void handover_rules(struct decision *d)
{
    if (!handover_is_possible(d))
        return;
    const bool is_due = handover_is_due(d);
    if (!is_due && decision_ran_ns(d) < ESI_WATCH_TICK_NS)
        return;
    if (process_is_blocked(d))
        d->plan.actions |= ESI_ACT_HAND_OVER_BLOCKED | ESI_ACT_KEEP_CHECKING;
    else if (is_due)
        d->plan.actions |= ESI_ACT_HAND_OVER;
}

/* Short waits for a lock are seldom seen twice, so only a turn that is seen twice keeps the quick checks going. */
static void quick_rules(struct decision *d)
{
    turn_track(d);
    const bool was_seen = decision_ran_ns(d) > 0;
    if (!was_seen)
        d->state.used_when_seen_ns = decision_used_ns(d);
    if (!was_seen && !d->round->is_eager)
        return;
    if (!handover_is_possible(d) || !process_is_blocked(d))
        return;
    d->plan.actions |= ESI_ACT_HAND_OVER_BLOCKED;
    if (was_seen)
        d->plan.actions |= ESI_ACT_KEEP_CHECKING;
}

/* ---- kills ---- */

/* A killed process whose library call has failed goes on, to release what it holds. A wait for a core does not use
 * up its time for that. It is still interrupted well before it would be stranded. */
static bool kill_lets_finish(struct decision *d, uint64_t waited_ns)
{
    if (!d->sample->is_finishing || waited_ns >= STRAND_AFTER_NS / 2)
        return false;
    if (decision_used_ns(d) - d->state.used_at_kill_ns >= KILL_AFTER_NS)
        return false;
    return !thread_seems_blocked(d);
}

/* What follows the grace period of a deferred kill. Each stage lasts for KILL_AFTER_NS of processor time, so a
 * thread that only waits for a core is not interrupted under its lock. A check begins at most one stage, so a late
 * watchdog omits none. A library under a lock may pass the first signals (deferred_kill.c), so two stages send them. */
enum overdue_stage { OVERDUE_AWAIT_UNLOCK, OVERDUE_INTERRUPT, OVERDUE_INTERRUPT_AGAIN, OVERDUE_STRAND };

static enum overdue_stage kill_end_grace(struct decision *d, uint64_t waited_ns)
{
    struct esi_watch_state *s = &d->state;
    if (!d->sample->is_kill_deferred)
        return OVERDUE_STRAND;
    const uint64_t used_ns = decision_used_ns(d);
    if (used_ns - s->used_at_kill_ns >= KILL_AFTER_NS) {
        s->used_at_kill_ns = used_ns;
        if (d->sample->is_kill_overdue)
            s->overdue_stage = MIN(s->overdue_stage + 1, OVERDUE_STRAND);
        else
            d->plan.actions |= ESI_ACT_END_GRACE;
    }
    if (waited_ns >= STRAND_AFTER_NS + STRAND_AFTER_NS / 2 || process_is_blocked(d))
        return OVERDUE_STRAND;
    return (enum overdue_stage)s->overdue_stage;
}

static void kill_rules(struct decision *d)
{
    struct esi_watch_state *s = &d->state;
    if (!d->sample->has_exit_signal) {
        s->kill_since_ns = 0;
        return;
    }
    if (!s->kill_since_ns) {
        s->kill_since_ns = d->round->lived_ns;
        s->used_at_kill_ns = decision_used_ns(d);
        s->must_end = false;
        s->overdue_stage = OVERDUE_AWAIT_UNLOCK;
        d->plan.actions |= ESI_ACT_FORGET_PLACE;
    }
    const uint64_t waited_ns = d->round->lived_ns - s->kill_since_ns;
    if (waited_ns < KILL_AFTER_NS || kill_lets_finish(d, waited_ns))
        return;
    /* An exit signal that is trapped or ignored must not interrupt a call. */
    if (!s->must_end)
        s->must_end = decision_read(d, ESI_READING_MUST_END)->must_end;
    if (!s->must_end)
        return;
    enum overdue_stage stage = OVERDUE_INTERRUPT;
    if (waited_ns > KILL_AFTER_NS + STRAND_AFTER_NS)
        stage = kill_end_grace(d, waited_ns);
    if (stage == OVERDUE_STRAND && !d->sample->has_scheduler)
        d->plan.actions |= ESI_ACT_STRAND;
    else if (stage != OVERDUE_AWAIT_UNLOCK)
        d->plan.actions |= ESI_ACT_INTERRUPT;
}

/* The code of a stranded process may never call the runtime again. So its thread gets the kill signal each time
 * that it has computed for a while. A thread that is still blocked gets none. */
static void stranded_rules(struct decision *d)
{
    struct esi_watch_state *s = &d->state;
    const uint64_t used_ns = decision_used_ns(d);
    if (used_ns - s->used_at_kill_ns < KILL_AFTER_NS) {
        d->plan.next_check_ns = d->round->now_ns + STRANDED_CHECK_NS;
        return;
    }
    d->plan.next_check_ns = d->round->now_ns + UINT64_C(2) * KILL_AFTER_NS;
    s->used_at_kill_ns = used_ns;
    if (used_ns - s->used_when_stranded_ns >= STRAND_AFTER_NS)
        d->plan.actions |= ESI_ACT_END_GRACE;
    d->plan.actions |= ESI_ACT_INTERRUPT;
}

/* ---- the other duties for a process ---- */

/* A thread that computes without a scheduler should not delay those that wake up with one. Its share of the processor
 * stays the same. Hundreds may be blocked instead, so the pause between two checks is an eighth of the run so far. */
static void process_notice_long_job(struct decision *d)
{
    struct esi_watch_state *s = &d->state;
    const uint64_t ran_ns = decision_ran_ns(d);
    if (d->sample->has_scheduler || ran_ns < s->check_long_job_at_ns)
        return;
    s->check_long_job_at_ns = ran_ns + MIN(ran_ns, LONG_JOB_BACKOFF_MAX_NS) / 8;
    const uint64_t used_ns = decision_used_ns(d);
    if (!s->used_when_seen_ns) /* it had no scheduler then: ES_BLOCKING */
        s->used_when_seen_ns = used_ns;
    if (used_ns - s->used_when_seen_ns < HALF_TURN_NS)
        return;
    s->check_long_job_at_ns = UINT64_MAX;
    d->plan.actions |= ESI_ACT_NOTICE_LONG_JOB;
}

/* Another process waits for the answer whether this one is alive. A thread that only waits for a core will answer
 * itself. So the watchdog answers only for a process that has computed since it was asked, or that sleeps in the
 * kernel. */
static void process_answer_if_alive(struct decision *d)
{
    struct esi_watch_state *s = &d->state;
    if (!d->sample->is_asked_if_alive)
        return;
    const uint64_t used_ns = decision_used_ns(d);
    if (!s->used_when_asked_ns)
        s->used_when_asked_ns = used_ns;
    const bool has_computed = used_ns - s->used_when_asked_ns >= ANSWER_AFTER_NS;
    if (has_computed || (decision_ran_ns(d) >= HANDOVER_NS && thread_seems_blocked(d)))
        d->plan.actions |= ESI_ACT_ANSWER;
}

static void process_check_lock(struct decision *d)
{
    const uint64_t ran_ns = decision_ran_ns(d);
    if (ran_ns < d->state.check_lock_at_ns)
        return;
    d->state.check_lock_at_ns = ran_ns + LOCK_CHECK_NS;
    d->plan.actions |= ESI_ACT_CHECK_LOCK;
}

static void process_rules(struct decision *d)
{
    const uint64_t ran_ns = decision_ran_ns(d);
    process_notice_long_job(d);
    process_answer_if_alive(d);
    if (ran_ns < ESI_WATCH_TICK_NS)
        return;
    kill_rules(d);
    if (d->sample->has_residents_waiting)
        d->plan.actions |= ran_ns >= STRAND_AFTER_NS ? ESI_ACT_EVICT_OVERDUE : ESI_ACT_EVICT;
    process_check_lock(d);
}

static void simulated_rules(struct decision *d)
{
    turn_track(d);
    if (decision_ran_ns(d) > 0)
        process_check_lock(d);
}

/* ---- the report of a long run ---- */

/* Asks a thread that computes for its place in the code. False: the answer is there, or the watchdog has waited
 * long enough. */
static bool report_awaits_place(struct decision *d)
{
    struct esi_watch_state *s = &d->state;
    if (!s->place_since_ns) {
        s->place_since_ns = d->round->lived_ns;
        s->used_at_place_ns = decision_used_ns(d);
        s->is_asked_for_place = false;
        d->plan.actions |= ESI_ACT_FORGET_PLACE;
        return true;
    }
    if (d->sample->has_told_place || d->round->lived_ns - s->place_since_ns >= PLACE_WAIT_NS)
        return false;
    if (!thread_surely_computes(d))
        return true;
    if (!s->is_asked_for_place) /* it needs a core once more */
        s->place_since_ns = d->round->lived_ns;
    s->is_asked_for_place = true;
    d->plan.actions |= ESI_ACT_ASK_FOR_PLACE;
    return true;
}

static void report_rules(struct decision *d)
{
    const uint64_t due_ns = d->round->is_driven ? REPORT_DRIVEN_AFTER_NS : REPORT_AFTER_NS;
    if (d->state.is_reported || decision_ran_ns(d) < due_ns)
        return;
    const enum esi_watch_place place = decision_read(d, ESI_READING_PLACE)->place;
    if (place == ESI_PLACE_RETURNED)
        return;
    if (place == ESI_PLACE_UNKNOWN && report_awaits_place(d))
        return;
    d->state.is_reported = true;
    d->plan.actions |= ESI_ACT_REPORT;
}

/* ---- called by other files ---- */

struct esi_watch_plan esi_watch_decide_turn(struct esi_watch_state *state,
                                            const struct esi_watch_sample *sample,
                                            const struct esi_watch_round *round)
{
    return decision_take(turn_rules, state, sample, round);
}

struct esi_watch_plan esi_watch_decide_handover(struct esi_watch_state *state,
                                                const struct esi_watch_sample *sample,
                                                const struct esi_watch_round *round)
{
    return decision_take(handover_rules, state, sample, round);
}

struct esi_watch_plan esi_watch_decide_process(struct esi_watch_state *state,
                                               const struct esi_watch_sample *sample,
                                               const struct esi_watch_round *round)
{
    return decision_take(process_rules, state, sample, round);
}

struct esi_watch_plan esi_watch_decide_report(struct esi_watch_state *state,
                                              const struct esi_watch_sample *sample,
                                              const struct esi_watch_round *round)
{
    return decision_take(report_rules, state, sample, round);
}

struct esi_watch_plan esi_watch_decide_quickly(struct esi_watch_state *state,
                                               const struct esi_watch_sample *sample,
                                               const struct esi_watch_round *round)
{
    return decision_take(quick_rules, state, sample, round);
}

struct esi_watch_plan esi_watch_decide_stranded(struct esi_watch_state *state,
                                                const struct esi_watch_sample *sample,
                                                const struct esi_watch_round *round)
{
    return decision_take(stranded_rules, state, sample, round);
}

struct esi_watch_plan esi_watch_decide_simulated(struct esi_watch_state *state,
                                                 const struct esi_watch_sample *sample,
                                                 const struct esi_watch_round *round)
{
    return decision_take(simulated_rules, state, sample, round);
}
