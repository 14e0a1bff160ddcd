/* turns.c - chooses the process that runs next, and injects faults into processes.
 *
 * Between two turns, the worker thread calls pick() while no process runs. It checks the conditions that the
 * program has set, kills processes, freezes them, wakes them without a reason, and chooses the next one. At
 * each call of the runtime, the running process may crash or give way. */
#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include <engset/link.h>
#include "deadlock/check_on_request.h"
#include "deadlock/check_triggers.h"
#include "platform/sim/cluster.h"
#include "platform/clock.h"
#include "proc/process/end.h"
#include "proc/node/hooks.h"
#include "proc/node/node.h"
#include "proc/schedule/deferred_kill.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/wait.h"
#include "proc/process/root.h"
#include "proc/process/table.h"
#include "proc/schedule/schedule.h"
#include "simulate/result.h"
#include "simulate/trace.h"
#include "simulate/world.h"
#include "trace/side_stack.h"

ES_ATOMS(application_controller);

#define FROZEN_MOST_NS (ESI_NS_PER_S)
enum { FAIR_ONE_IN = 1000, CALLS_A_TURN = 10000, TURNS_A_CHECK = 10000 };

struct esi_world esi_world;

static struct esi_world *const w = &esi_world;

/* The number by which the order and the trace identify a process: its place in the table. This is the same in
 * each run of a seed. The rest of a process's id counts the earlier processes in that place since the OS
 * process started. */
static uint64_t turns_place_of(const struct esi_process *p)
{
    return esi_process_place(p->id);
}

/* ------------------------------------------------------------ reporting */

struct injection {
    enum esi_injection kind;
    uint32_t number;
};

static void print_injection(void *argument)
{
    const struct injection *injection = argument;
    struct esi_worker *worker = esi_worker_self();
    struct esi_process *p = worker ? atomic_load_explicit(&worker->current, memory_order_relaxed) : NULL;
    esi_trace_tell("%s@%u%s%s", esi_injection_name(injection->kind), injection->number,
                   p ? "  at a call of process " : "", p ? esi_trace_name(p) : "");
}

static void tell_injection(enum esi_injection kind, uint32_t number)
{
    if (esi_sim_machine() > 0)
        esi_result_tell("inject %d:%s@%u\n", esi_sim_machine(), esi_injection_name(kind), number);
    else
        esi_result_tell("inject %s@%u\n", esi_injection_name(kind), number);
    if (w->trace_level >= 1)
        esi_side_stack_run(print_injection, &(struct injection){kind, number});
}

static void tell_failure(const char *why)
{
    (void)fflush(stdout); /* only keeps the lines in order */
    (void)dprintf(STDERR_FILENO, "simulation: seed %llu: %s\n", (unsigned long long)w->seed, why);
}

/* Reports why the simulation failed, and ends the node. `hangs`: it does not come to its end. */
static void turns_fail(bool hangs, const char *format, ...) __attribute__((format(printf, 2, 3)));
static void turns_fail(bool hangs, const char *format, ...)
{
    char why[200];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(why, sizeof why, format, arguments);
    va_end(arguments);
    if (hangs)
        esi_deadlock_log_waits();
    tell_failure(why);
    esi_node_end(1);
}

/* ------------------------------------------------------------ injecting faults */

static bool is_over(void)
{
    if (!w->is_over && esi_node_is_over())
        w->is_over = true;
    return w->is_over;
}

bool esi_world_injections(enum esi_injection kind)
{
    uint32_t number;
    uint64_t now = esi_clock_now_ns();
    if (!w->has_begun || is_over() || now < w->faults_from_ns || now >= w->faults_until_ns ||
        !esi_plan_injections(&w->plan, kind, &number))
        return false;
    tell_injection(kind, number);
    esi_trace_mix((uint64_t)kind << 32 | number);
    return true;
}

/* Nothing could restore the applications and settings that the controller holds. It is known by its name, which
 * it has before it runs: a fault in its start would terminate the process that starts it. */
static bool is_controller(const struct esi_process *p)
{
    return atomic_load_explicit(&p->name, memory_order_relaxed) == application_controller.w;
}

static bool is_spared(struct esi_process *p)
{
    if (esi_node_is_first(p) || esi_root_is_marked(p) || is_controller(p))
        return true;
    for (int i = 0; i < w->spared_count; i++)
        if (w->spared[i] == p->id)
            return true;
    return false;
}

bool esi_world_fails_allocation(void)
{
    struct esi_worker *worker = esi_worker_self();
    struct esi_process *p = worker ? atomic_load_explicit(&worker->current, memory_order_relaxed) : NULL;
    return p && !p->is_ending && !is_spared(p) && esi_world_injections(ESI_INJECTION_NO_MEMORY);
}

/* Draws one of the processes that are not spared. NULL: there is none. */
static struct esi_process *draw_victim(void)
{
    uint64_t index = 0, count = 0;
    for (struct esi_process *p; (p = esi_table_next(&index));)
        count += !is_spared(p);
    if (!count)
        return NULL;
    uint64_t left = esi_random_below(&w->order.random, count);
    index = 0;
    for (struct esi_process *p; (p = esi_table_next(&index));)
        if (!is_spared(p) && left-- == 0)
            return p;
    return NULL;
}

static void kill_somebody(void)
{
    struct esi_process *victim = esi_world_injections(ESI_INJECTION_KILL) ? draw_victim() : NULL;
    if (victim && esi_send_exit_hook)
        esi_send_exit_hook((es_pid){.id = victim->id}, es_from_atom(es_am_kill));
}

static void wake_somebody(void)
{
    struct esi_process *sleeper = esi_world_injections(ESI_INJECTION_WAKE) ? draw_victim() : NULL;
    if (sleeper)
        esi_wake(sleeper);
}

/* ------------------------------------------------------------ frozen processes */

static bool freezes(struct esi_process *p)
{
    if (w->frozen_count == ESI_FROZEN_MOST || is_spared(p) || !esi_world_injections(ESI_INJECTION_FREEZE))
        return false;
    w->frozen[w->frozen_count].process = p;
    w->frozen[w->frozen_count++].until_ns =
        esi_clock_now_ns() + 1 + esi_random_below(&w->order.random, FROZEN_MOST_NS);
    return true;
}

/* Puts the processes whose freeze has ended back into the run queue. When the world is over, puts all of them
 * back. */
static void thaw(struct esi_scheduler *s)
{
    uint64_t now = esi_clock_now_ns();
    int kept = 0;
    for (int i = 0; i < w->frozen_count; i++) {
        if (is_over() || w->frozen[i].until_ns <= now)
            esi_runq_push(s, w->frozen[i].process);
        else
            w->frozen[kept++] = w->frozen[i];
    }
    w->frozen_count = kept;
}

static uint64_t next_ns(void)
{
    uint64_t next = ESI_NO_DEADLINE;
    for (int i = 0; i < w->frozen_count; i++)
        if (w->frozen[i].until_ns < next)
            next = w->frozen[i].until_ns;
    return next;
}

/* ------------------------------------------------------------ turns */

static const char does_not_hold[] = "what must hold does not (.holds)";

static void look_at_promises(void)
{
    uint64_t now = esi_clock_now_ns();
    if (w->how.holds && !w->how.holds(w->argument))
        turns_fail(false, "%s", does_not_hold);
    else if (now >= w->faults_until_ns && w->how.settled && w->how.settled(w->argument))
        esi_node_end(0);
    else if (now > w->settle_until_ns)
        turns_fail(true, "it has not settled %lld ms after the last fault may be injected",
                   (long long)w->how.settle_ms);
    else if (++w->turns > w->how.turns_most)
        turns_fail(true, "it has not ended after %lld turns (.turns_most)", (long long)w->how.turns_most);
}

/* The turn in which the first process ended is the last one that counts: the others end after it. */
bool esi_world_holds_at_the_end(void)
{
    if (w->has_begun && w->how.holds && !esi_node.exit_status && !w->was_last_looked_at) {
        w->is_broken_at_the_end = !w->how.holds(w->argument);
        if (w->is_broken_at_the_end)
            tell_failure(does_not_hold);
    }
    w->was_last_looked_at = true;
    return !w->is_broken_at_the_end;
}

/* A process that gave way ranks below all others until it has run again. Among such processes, the first in
 * the queue is next. */
static uint64_t rank(const struct esi_process *p)
{
    return p->request == ESI_REQUEST_GIVE_WAY ? 0 : esi_order_rank(&w->order, turns_place_of(p));
}

static uint64_t no_rank(const struct esi_process *p)
{
    (void)p;
    return 0;
}

/* Two processes that send each other requests and answers could keep a process of lower rank from running for
 * ever, even if they wait for its work. So one turn in FAIR_ONE_IN goes to the process that has waited
 * longest. */
static struct esi_process *next_by_rank(struct esi_scheduler *s)
{
    return esi_runq_best(&s->runq, w->turns % FAIR_ONE_IN == FAIR_ONE_IN - 1 ? no_rank : rank);
}

static struct esi_process *next_of(struct esi_scheduler *s)
{
    return w->order.is_by_rank ? next_by_rank(s) : esi_runq_draw(&s->runq, &w->order.random);
}

static int64_t turns_real_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* A check is due after a second, or after many turns if the clock stands. It visits each process, so at least
 * as many turns lie between two checks. It draws no random number and wakes no process. */
static void turns_check_cycles(void)
{
    const int64_t turns = w->turns - w->checked_at_turn;
    const uint64_t now_ns = esi_clock_now_ns();
    if ((turns < TURNS_A_CHECK && now_ns - w->checked_at_ns < ESI_NS_PER_S) || turns < esi_table_count())
        return;
    w->checked_at_turn = w->turns;
    w->checked_at_ns = now_ns;
    esi_deadlock_check();
    if (w->list_after_ms > 0 && turns_real_ms() - w->real_start_ms >= w->list_after_ms) {
        w->list_after_ms = 0;
        esi_deadlock_log_waits();
    }
}

static struct esi_process *pick(struct esi_scheduler *s)
{
    thaw(s);
    if (w->has_begun && !is_over())
        look_at_promises();
    else if (w->has_begun)
        esi_world_holds_at_the_end();
    if (w->has_begun && !is_over()) {
        turns_check_cycles();
        kill_somebody();
        wake_somebody();
    }
    struct esi_process *p = next_of(s);
    while (p && !is_over() && freezes(p))
        p = next_of(s);
    w->queued_at_pick = (uint32_t)atomic_load_explicit(&s->runq.length, memory_order_relaxed);
    w->calls = 0;
    return p;
}

/* In the order by rank, a process runs until a higher one can run. So this checks only whether a process has
 * joined the queue. */
static bool others_came(void)
{
    struct esi_scheduler *s = esi_worker_self()->scheduler;
    return s->next ||
           (uint32_t)atomic_load_explicit(&s->runq.length, memory_order_relaxed) != w->queued_at_pick;
}

/* Decides what `self` does at this call. ESI_REQUEST_NONE: it continues. A process that was just put below
 * all others, or that makes CALLS_A_TURN calls without waiting, lets all others go first, even those that
 * gave way before. */
static enum esi_request asked_at_call(struct esi_process *self)
{
    bool is_lowered = esi_order_step(&w->order, turns_place_of(self)) && w->order.is_by_rank;
    bool is_injected = esi_world_injections(ESI_INJECTION_HAND_OVER);
    if (is_lowered || ++w->calls >= CALLS_A_TURN)
        return ESI_REQUEST_GIVE_WAY;
    return is_injected || (w->order.is_by_rank && others_came()) ? ESI_REQUEST_YIELD : ESI_REQUEST_NONE;
}

static void at_call(struct esi_process *self)
{
    if (!w->has_begun || is_over())
        return;
    if (!is_spared(self) && esi_world_injections(ESI_INJECTION_CRASH))
        esi_end_with(self, es_lend(ES_TUPLE(es_am_signal, es_am_sigsegv, es_bytes("simulated", 9))));
    enum esi_request request = asked_at_call(self);
    if (request != ESI_REQUEST_NONE && !esi_must_continue(esi_worker_self(), self))
        esi_switch_out(self, request);
}

const struct esi_rules esi_world_rules = {.pick = pick, .next_ns = next_ns, .at_call = at_call};

static uint64_t later(uint64_t from_ns, int64_t ms)
{
    uint64_t span;
    if (from_ns == ESI_NO_DEADLINE || ms == ES_INFINITY ||
        __builtin_mul_overflow((uint64_t)ms, ESI_NS_PER_MS, &span) || span > ESI_NO_DEADLINE - 1 - from_ns)
        return ESI_NO_DEADLINE;
    return from_ns + span;
}

void esi_world_begin(void)
{
    w->has_begun = true;
    w->real_start_ms = turns_real_ms();
    w->checked_at_ns = esi_clock_now_ns();
    /* A machine that starts again keeps the phases of its cluster. Otherwise its faults might never end. */
    const uint64_t start_ns = esi_sim_machine() >= 0 ? ESI_SIM_CLUSTER_START_NS : esi_clock_now_ns();
    w->faults_from_ns = later(start_ns, w->how.faults_from_ms);
    w->faults_until_ns = later(w->faults_from_ns, w->how.faults_ms);
    w->settle_until_ns = later(w->faults_until_ns, w->how.settle_ms);
}
