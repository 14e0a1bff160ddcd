/* watchdog.c - ensures that no process keeps others from running, and ends processes that must end and do not
 * come back.
 *
 * The watchdog is a thread of its own. It ticks every millisecond while a worker runs a process, then a few times
 * every 2 ms, and sleeps while none does. If all schedulers sleep beside processes that have long had none, it
 * ticks every 16 ms. Its ticks end turns. What it does about a worker whose process has not come back:
 *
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
 *                  they end in another thread (evict.h)
 *
 * While it finds blocked threads and processes wait in a queue, it checks the holders of the schedulers between its
 * ticks too, and a thread that is blocked at such a check loses its scheduler.
 *
 * The watchdog also ensures that a worker reads the poller while others compute, it starts the threads that workers ask
 * for (route.h), and it checks for cycles of waiting processes after a process has run. Now and
 * then it compares the rights of the threads (proc/node/rights_check.h). It also sends the messages for OS
 * signals (proc/node/os_signal.h), and frees the stacks that a burst has left (platform/stack_surplus.h).
 *
 * In a simulated world it only reports a process that has kept the world, and its clock, from advancing for a
 * second of real time. */
#include "proc/node/node.h"

#include <signal.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "base/random.h"
#include "platform/clock.h"
#include "platform/park.h"
#include "platform/priority.h"
#include "platform/stack_surplus.h"
#include "platform/thread.h"
#include "platform/thread_clock.h"
#include "proc/affinity/affinity.h"
#include "proc/affinity/dedicated.h"
#include "proc/fault/fault.h"
#include "proc/fault/lock_wait.h"
#include "proc/node/attach.h"
#include "proc/node/rights_check.h"
#include "proc/node/main_thread.h"
#include "proc/node/os_signal.h"
#include "proc/process/cycle.h"
#include "proc/process/label.h"
#include "proc/fault/place.h"
#include "proc/fault/report.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/address_wait.h"
#include "proc/schedule/blocked_calls.h"
#include "proc/schedule/evict.h"
#include "proc/schedule/hibernate.h"
#include "proc/schedule/long_job.h"
#include "proc/schedule/no_thread.h"
#include "proc/schedule/placement.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/spread.h"
#include "proc/schedule/stranded.h"
#include "proc/schedule/worker_slots.h"

/* Where one process blocks, others follow, each on the scheduler that the one before had. So after the hand-over
 * from a blocked thread, QUICK_CHECKS quick checks follow. The kernel adds its timer slack of 50 us to QUICK_NS. */
enum {
    TICK_NS = 2000000,
    SLOW_TICK_NS = 16000000,
    SLOW_AFTER_NS = 50000000,
    QUICK_NS = 10000,
    QUICK_CHECKS = 32,
    EAGER_CHECKS = 16, /* the first of them, which need to see a blocked thread only once */
    HANDOVER_NS = 10000000,
    HANDOVER_FROM_A_QUEUE_NS = 4000000,
    ANSWER_AFTER_NS = 5000000,
    PLACE_AFTER_NS = 1000000, /* of processor time */
    KILL_AFTER_NS = 10000000,
    STRAND_AFTER_NS = 1000000000,
    STRANDED_CHECK_NS = 500000000,
    REAL_TICK_NS = 100000000, /* beside a simulated world */
    LOOK_COUNTS_NS = 20000000,
    LOCK_CHECK_NS = 1000000000,
    LOCK_GATHER_NS = 300000000, /* for further waiters to join a report */
    RELEASE_BUSY_NS = 100000,   /* of a tick, for freeing stacks */
    RELEASE_IDLE_NS = 1000000,
    QUIET_TICKS = 8,
    KILL_BURST = 3,
    VISITS_MAX = 512 /* of workers without a scheduler, in one check */
};
#define REPORT_AFTER_NS        ESI_NS_PER_S
#define REPORT_DRIVEN_AFTER_NS UINT64_C(100000000) /* sooner, because no other thread takes over */
/* a thread may wait that long for a core before it can answer */
#define PLACE_WAIT_NS UINT64_C(500000000)

static struct {
    struct esi_thread thread;
    struct esi_park park;
    _Atomic(uint32_t) is_asleep;
    _Atomic(uint32_t) is_stopping;
    _Atomic(bool) is_signalled, wants_update; /* for `attach` */
    const struct esi_attach_hooks *attach;
    _Atomic(pid_t) tid;
    bool is_started;
    bool has_short_slices;
    bool needs_slow_ticks;
    int quick_checks; /* that are left */
    bool is_tick;     /* this check counts for turns */
    uint64_t tick_ns; /* of the last one that did */
    uint64_t looked_at_ns, lived_ns;
    uint64_t report_locks_at_ns; /* 0: no report is due */
    uint64_t check_stranded_at_ns;
    int next_index; /* where the round over the workers without a scheduler continues */
    bool this_round_is_busy, last_round_was_busy;
    uint32_t seen_polls; /* at the last check */
    struct esi_random random;
} dog;

void esi_watchdog_rouse(void)
{
    /* If the watchdog is seen awake, it ticks at least once more and then checks all workers. */
    if (atomic_load_explicit(&dog.is_asleep, memory_order_seq_cst) &&
        atomic_exchange_explicit(&dog.is_asleep, 0, memory_order_seq_cst)) {
        esi_active_rouse();
        esi_park_wake(&dog.park);
    }
}

void esi_watchdog_wake(void)
{
    esi_park_wake(&dog.park);
}

/* Counts the time in which threads could have reacted: at most `most_ns` from one check to the next. If the
 * machine stood still for seconds, no thread could run, and none is given up for that. */
static void live_on(uint64_t now, uint64_t most_ns)
{
    uint64_t since_ns = now - dog.looked_at_ns;
    dog.lived_ns += since_ns < most_ns ? since_ns : most_ns;
    dog.looked_at_ns = now;
}

/* In the time of live_on(), so a pause of the whole program is no long run. */
static uint64_t running_for(struct esi_worker *w)
{
    uint32_t slice = atomic_load_explicit(&w->slice, memory_order_relaxed);
    if (!atomic_load_explicit(&w->current, memory_order_relaxed)) {
        w->seen_slice = slice - 1;
        return 0;
    }
    if (slice != w->seen_slice) {
        w->seen_slice = slice;
        w->seen_since_ns = dog.lived_ns;
        w->kill_since_ns = w->place_since_ns = w->used_when_asked_ns = w->check_slices_at_ns = 0;
        w->check_lock_at_ns = LOCK_CHECK_NS;
        w->is_reported = false;
        atomic_store_explicit(&w->interrupted_at, 0, memory_order_relaxed);
    }
    return dog.lived_ns - w->seen_since_ns;
}

/* Returns the processor time of the thread `tid`. Where the kernel does not tell it, all time counts. */
static uint64_t used_ns(pid_t tid)
{
    const int64_t used = esi_thread_cpu_ns(tid);
    return used < 0 ? dog.looked_at_ns : (uint64_t)used;
}

/* Does the thread sleep in the kernel? Without /proc: has it used no processor time since it was last checked?
 * That also holds for a thread that waits for a core, so the answer must not decide about a signal or a report. */
static bool seems_blocked(struct esi_worker *w)
{
    const enum esi_thread_state state = esi_thread_state_of(w->tid);
    if (state != ESI_THREAD_UNKNOWN)
        return state == ESI_THREAD_BLOCKED;
    if (w->checked_at_ns != dog.looked_at_ns) {
        const uint64_t used = used_ns(w->tid);
        w->has_computed = used != w->used_at_check_ns;
        w->used_at_check_ns = used;
        w->checked_at_ns = dog.looked_at_ns;
    }
    return !w->has_computed;
}

/* Is the code of the process blocked, and not the runtime? */
static bool is_blocked(struct esi_worker *w)
{
    return !atomic_load_explicit(&w->in_runtime, memory_order_relaxed) && seems_blocked(w);
}

static void send_kill(struct esi_worker *w)
{
    for (int i = 0; i < KILL_BURST; i++) {
        /* Fails when the user has too many pending signals (ulimit -i). The next tick tries again. */
        (void)syscall(SYS_tgkill, getpid(), w->tid, esi_fault_kill_signal());
        /* Waits a little between signals, so that a loop that is mostly in libc is also interrupted outside
         * it. */
        for (uint64_t spin = esi_random_below(&dog.random, 2000); spin > 0; spin--)
            __asm__ volatile("");
    }
}

/* The caller calls esi_hibernate_hold_off(NULL) when it has read the stack. */
static void see_runner(struct esi_worker *w, void *seen)
{
    struct esi_runner *runner = seen;
    struct esi_process *p = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (!p)
        return;
    runner->id = p->id;
    runner->name = atomic_load_explicit(&p->name, memory_order_relaxed);
    runner->function = p->function;
    runner->is_in_section = esi_is_in_blocking(p) || w->use.awaited >= ESI_AWAITED_CONDITION;
    esi_hibernate_hold_off(p->fiber.stack);
    if (p->fiber.stack)
        runner->span =
            (struct esi_stack_span){(uintptr_t)p->fiber.stack->low, (uintptr_t)p->fiber.stack->high};
}

/* False: the process has just come back. */
static bool watchdog_describe(struct esi_worker *w, uint64_t ran_ns, struct esi_long_run *run,
                              char label[ESI_LABEL_BYTES], struct esi_text *place)
{
    struct esi_runner runner = {.id = 0};
    if (!esi_worker_look_at(w, see_runner, &runner) || !runner.id)
        return false;
    esi_label_get(runner.id, label);
    bool is_blocked = esi_place_of(w->tid, runner.span, runner.function, place);
    esi_hibernate_hold_off(NULL);
    *run = (struct esi_long_run){
        .id = runner.id,
        .name = runner.name,
        .label = label,
        .ran_ms = (int64_t)(ran_ns / ESI_NS_PER_MS),
        .pc = atomic_load_explicit(&w->interrupted_at, memory_order_relaxed),
        .place = is_blocked ? place->bytes : NULL,
        .is_in_section = runner.is_in_section,
        .delays_others = w->pinned_count > 0,
        .spare_count =
            atomic_load_explicit(&esi_node.worker_count, memory_order_relaxed) - esi_node.scheduler_count,
    };
    return true;
}

static uint64_t report_after_ns(void)
{
    return esi_node.is_driven && !esi_node.is_sim ? REPORT_DRIVEN_AFTER_NS : REPORT_AFTER_NS;
}

/* A signal makes a blocking call fail with EINTR, also one that is over and only waits for a core. So the thread
 * must have computed since the report became due, and must still do so. Without /proc its clock must run now. */
static bool surely_computes(struct esi_worker *w)
{
    if (used_ns(w->tid) - w->used_at_place_ns < PLACE_AFTER_NS)
        return false;
    const enum esi_thread_state state = esi_thread_state_of(w->tid);
    if (state != ESI_THREAD_UNKNOWN)
        return state == ESI_THREAD_RUNNABLE;
    const int64_t before_ns = esi_thread_cpu_ns(w->tid);
    return esi_thread_cpu_ns(w->tid) > before_ns;
}

/* Asks a thread that computes for its place in the code. True: the answer is there, or the watchdog has waited
 * long enough. */
static bool has_told_its_place(struct esi_worker *w)
{
    if (!w->place_since_ns) {
        w->place_since_ns = dog.lived_ns;
        w->used_at_place_ns = used_ns(w->tid);
        w->is_asked_for_place = false;
        atomic_store_explicit(&w->interrupted_at, 0, memory_order_relaxed);
    }
    if (w->interrupted_at || dog.lived_ns - w->place_since_ns >= PLACE_WAIT_NS)
        return true;
    if (!surely_computes(w))
        return false;
    if (!w->is_asked_for_place) /* it needs a core once more */
        w->place_since_ns = dog.lived_ns;
    w->is_asked_for_place = true;
    /* A signal that cannot be sent (ulimit -i) is sent at the next tick. want_place is only a request: no
     * other data depends on its order. */
    if (!atomic_exchange_explicit(&w->want_place, 1, memory_order_release) &&
        syscall(SYS_tgkill, getpid(), w->tid, esi_fault_kill_signal()) != 0)
        atomic_store_explicit(&w->want_place, 0, memory_order_relaxed);
    return false;
}

static void report_long_run(struct esi_worker *w, uint64_t ran_ns)
{
    char bytes[256], label[ESI_LABEL_BYTES];
    struct esi_text place;
    esi_text_init(&place, bytes, sizeof bytes);
    struct esi_long_run run;
    if (!watchdog_describe(w, ran_ns, &run, label, &place))
        return;
    if (!run.place && !has_told_its_place(w))
        return;
    run.pc = atomic_load_explicit(&w->interrupted_at, memory_order_relaxed);
    w->is_reported = true;
    esi_report_long_run(&run);
}

/* The report of a lock replaces that of a long run, which would say that nothing is broken. */
static void watchdog_check_lock(struct esi_worker *w, uint64_t ran_ns, uint64_t now)
{
    struct esi_runner runner = {.id = 0};
    if (ran_ns < w->check_lock_at_ns)
        return;
    w->check_lock_at_ns = ran_ns + LOCK_CHECK_NS;
    if (!esi_worker_look_at(w, see_runner, &runner) || !runner.id)
        return;
    const bool waits = esi_lock_wait_check(w, &runner);
    esi_hibernate_hold_off(NULL);
    if (!waits)
        return;
    w->is_reported = true;
    if (!dog.report_locks_at_ns)
        dog.report_locks_at_ns = now + LOCK_GATHER_NS;
}

/* Without memory the next check of a waiter leads here again. */
static void watchdog_report_locks(uint64_t now)
{
    if (!dog.report_locks_at_ns || now < dog.report_locks_at_ns)
        return;
    dog.report_locks_at_ns = 0;
    size_t count;
    struct esi_lock_wait *waits = esi_lock_waits_read(true, &count);
    for (size_t i = 0, alike; i < count; i += alike) {
        alike = esi_lock_waits_alike(waits + i, count - i);
        esi_report_lock_waits(waits + i, alike);
    }
    free(waits);
}

static void strand(struct esi_worker *w, uint64_t ran_ns)
{
    char bytes[256], label[ESI_LABEL_BYTES];
    struct esi_text place;
    esi_text_init(&place, bytes, sizeof bytes);
    struct esi_long_run run;
    if (!watchdog_describe(w, ran_ns, &run, label, &place) || !esi_worker_strand(w, w->seen_slice))
        return;
    w->is_reported = true;
    w->used_at_kill_ns = w->used_when_stranded_ns = used_ns(w->tid);
    dog.check_stranded_at_ns = 0;
    esi_report_stranded(&run);
}

/* A killed process whose library call has failed goes on, to release what it holds. A wait for a core does not use
 * up its time for that. It is still interrupted well before it would be stranded. */
static bool watchdog_lets_finish(struct esi_worker *w, uint64_t waited_ns)
{
    if (atomic_load_explicit(&w->killed_slice, memory_order_relaxed) != w->seen_slice)
        return false;
    if (waited_ns >= STRAND_AFTER_NS / 2)
        return false;
    return used_ns(w->tid) - w->used_at_kill_ns < KILL_AFTER_NS && !seems_blocked(w);
}

/* What follows the grace period of a deferred kill. Each stage lasts for KILL_AFTER_NS of processor time, so a
 * thread that only waits for a core is not interrupted under its lock. */
enum overdue_stage { OVERDUE_AWAIT_UNLOCK, OVERDUE_INTERRUPT, OVERDUE_STRAND };

static enum overdue_stage watchdog_end_grace(struct esi_worker *w, uint64_t waited_ns)
{
    if (w->deferred_slice != w->seen_slice)
        return OVERDUE_STRAND;
    const uint64_t used = used_ns(w->tid);
    if (w->overdue_slice != w->seen_slice && used - w->used_at_kill_ns >= KILL_AFTER_NS) {
        w->overdue_slice = w->seen_slice;
        w->used_at_kill_ns = used;
    }
    if (waited_ns >= STRAND_AFTER_NS + STRAND_AFTER_NS / 2 || is_blocked(w))
        return OVERDUE_STRAND;
    return (enum overdue_stage)MIN((used - w->used_at_kill_ns) / KILL_AFTER_NS, OVERDUE_STRAND);
}

static void look_at_kill(struct esi_worker *w, struct esi_process *p, uint64_t ran_ns)
{
    if (!(atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_EXIT_SENT)) {
        w->kill_since_ns = 0;
        return;
    }
    if (!w->kill_since_ns) {
        w->kill_since_ns = dog.lived_ns;
        w->used_at_kill_ns = used_ns(w->tid);
        w->must_end = false;
        atomic_store_explicit(&w->interrupted_at, 0, memory_order_relaxed);
    }
    uint64_t waited = dog.lived_ns - w->kill_since_ns;
    if (waited < KILL_AFTER_NS || watchdog_lets_finish(w, waited))
        return;
    /* An exit signal that is trapped or ignored must not interrupt a call. */
    w->must_end = w->must_end || esi_worker_must_end(w);
    if (!w->must_end)
        return;
    enum overdue_stage stage = OVERDUE_INTERRUPT;
    if (waited > KILL_AFTER_NS + STRAND_AFTER_NS)
        stage = watchdog_end_grace(w, waited);
    if (stage == OVERDUE_STRAND && !atomic_load_explicit(&w->holds, memory_order_relaxed))
        strand(w, ran_ns);
    else if (stage != OVERDUE_AWAIT_UNLOCK)
        esi_worker_interrupt(w, w->seen_slice, send_kill);
}

/* The process computes: must it give its scheduler up now? The more such processes come one after the other,
 * the longer the queue behind them waits. */
static bool has_had_its_time(struct esi_scheduler *scheduler, uint64_t ran_ns)
{
    if (atomic_load_explicit(&scheduler->turn_ticks, memory_order_relaxed) > ESI_TICKS_A_TURN &&
        atomic_load_explicit(&scheduler->wheel_next_ns, memory_order_relaxed) <= dog.looked_at_ns)
        return true;
    return ran_ns >= HANDOVER_NS ||
           (ran_ns >= HANDOVER_FROM_A_QUEUE_NS && esi_scheduler_has_backlog(scheduler));
}

/* Another process waits for the answer whether the process of `w` is alive. A thread that only waits for a
 * core will answer itself. So the watchdog answers only for a process that has computed since it was asked,
 * or that sleeps in the kernel. */
static void look_at_question(struct esi_worker *w, uint64_t ran_ns)
{
    uint64_t used = used_ns(w->tid);
    if (!w->used_when_asked_ns)
        w->used_when_asked_ns = used;
    if (used - w->used_when_asked_ns >= ANSWER_AFTER_NS || (ran_ns >= HANDOVER_NS && seems_blocked(w)))
        esi_worker_answer_for(w);
}

/* From the first hand-over on, more threads may compute than there are cores. With the usual time slices the
 * watchdog would wait behind several of them, for a tick of the kernel each. */
static bool watchdog_hand_over(struct esi_worker *w)
{
    if (!esi_worker_hand_over(w))
        return false;
    if (!dog.has_short_slices)
        esi_thread_set_slices(0, ESI_SLICES_SHORT);
    dog.has_short_slices = true;
    return true;
}

/* A scheduler with an empty queue would steal from another one. */
static bool some_process_waits(void)
{
    for (int i = 0; i < esi_node.scheduler_count; i++)
        if (esi_scheduler_waiting(&esi_node.schedulers[i]))
            return true;
    return false;
}

/* `is_confirmed`: an earlier check has seen the same turn. Short waits for a lock are seldom seen twice, so they do
 * not keep the quick checks going. */
static void watchdog_hand_over_blocked(struct esi_worker *w, bool is_confirmed)
{
    const bool is_awaited = some_process_waits();
    struct esi_blocked_call call;
    const bool is_counted = esi_blocked_call_find(w, &call);
    if (!watchdog_hand_over(w))
        return;
    if (is_counted)
        esi_blocked_call_count(&call);
    if (is_confirmed && is_awaited)
        dog.quick_checks = QUICK_CHECKS;
}

/* No two ticks see the same call of a millisecond or less. So a quick check follows if the thread has mostly not
 * computed since the last tick, and is blocked now. */
static void watchdog_suspect(struct esi_worker *w, struct esi_scheduler *scheduler, uint64_t used)
{
    if (!dog.quick_checks && used - w->used_at_tick_ns < ESI_TURN_NS / 2 &&
        esi_scheduler_waiting(scheduler) > 0 && is_blocked(w))
        dog.quick_checks = 1;
}

/* Takes the scheduler of `w` away if its process has kept it for too long. */
static void watchdog_check_holder(struct esi_worker *w, struct esi_scheduler *scheduler, uint64_t ran_ns)
{
    const bool is_due = has_had_its_time(scheduler, ran_ns);
    if ((is_due || ran_ns >= TICK_NS) && is_blocked(w))
        watchdog_hand_over_blocked(w, true);
    else if (is_due)
        watchdog_hand_over(w);
}

/* A thread that computes without a scheduler should not delay those that wake up with one. Its share of the processor
 * stays the same. Hundreds may be blocked instead, so the checks become rarer. */
static void watchdog_lengthen_slices(struct esi_worker *w, uint64_t ran_ns)
{
    if (ran_ns < w->check_slices_at_ns)
        return;
    w->check_slices_at_ns = ran_ns + (ran_ns < ESI_NS_PER_S ? ran_ns : ESI_NS_PER_S) / 8;
    const uint64_t used = used_ns(w->tid);
    if (!w->used_when_seen_ns) /* it had no scheduler then: ES_BLOCKING */
        w->used_when_seen_ns = used;
    if (used - w->used_when_seen_ns < ESI_TURN_NS / 2)
        return;
    w->check_slices_at_ns = UINT64_MAX;
    esi_long_job_notice(w, w->used_when_seen_ns);
}

/* A tick does not end the turn of a process that has mostly waited for a core since the tick before. */
static void watchdog_count_tick(struct esi_worker *w, struct esi_scheduler *scheduler, uint64_t used)
{
    uint32_t ticks = atomic_load_explicit(&scheduler->turn_ticks, memory_order_relaxed);
    if (ticks + 1 == ESI_TICKS_A_TURN && used - w->used_at_tick_ns < ESI_TURN_NS / 2 && !seems_blocked(w))
        return;
    w->used_at_tick_ns = used;
    /* It fails if another turn has begun. */
    if (atomic_compare_exchange_strong_explicit(&scheduler->turn_ticks, &ticks, ticks + 1,
                                                memory_order_relaxed, memory_order_relaxed) &&
        ticks + 1 >= ESI_TICKS_A_TURN)
        esi_worker_end_turn(w);
}

/* Checks one worker. True: it runs a process, and slow ticks are not enough for that. */
static bool watchdog_look_at(struct esi_worker *w, uint64_t now)
{
    if (atomic_load_explicit(&w->lost, memory_order_relaxed) == ESI_LOST_STRANDED &&
        esi_worker_is_stranded(w)) {
        esi_evict_killed(w, true);
        return atomic_load_explicit(&w->pinned_count, memory_order_relaxed) > 0; /* these may be killed yet */
    }
    if (atomic_load_explicit(&w->wants_successor, memory_order_seq_cst))
        esi_worker_replace(w);
    uint64_t ran_ns = running_for(w);
    struct esi_process *p = atomic_load_explicit(&w->current, memory_order_relaxed);
    if (!p)
        return false;
    struct esi_scheduler *scheduler = atomic_load_explicit(&w->holds, memory_order_relaxed);
    const uint64_t used = scheduler ? used_ns(w->tid) : 0;
    if (!ran_ns)
        w->used_when_seen_ns = used;
    /* A driven node stays in its driver's thread, even if other processes wait. */
    const bool may_hand_over = scheduler && !esi_node.is_driven;
    if (may_hand_over && ran_ns < TICK_NS)
        watchdog_suspect(w, scheduler, used);
    if (scheduler && dog.is_tick)
        watchdog_count_tick(w, scheduler, used);
    if (may_hand_over && ran_ns)
        watchdog_check_holder(w, scheduler, ran_ns);
    if (ran_ns && !atomic_load_explicit(&w->holds, memory_order_relaxed))
        watchdog_lengthen_slices(w, ran_ns);
    if (ran_ns && (atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_ASKED))
        look_at_question(w, ran_ns);
    if (ran_ns >= TICK_NS)
        look_at_kill(w, p, ran_ns);
    if (ran_ns >= TICK_NS && atomic_load_explicit(&w->pinned_count, memory_order_relaxed))
        esi_evict_killed(w, ran_ns >= STRAND_AFTER_NS);
    watchdog_check_lock(w, ran_ns, now);
    if (ran_ns >= report_after_ns() && !w->is_reported)
        report_long_run(w, ran_ns);
    dog.needs_slow_ticks = true;
    return scheduler || ran_ns < SLOW_AFTER_NS || w->kill_since_ns;
}

/* The code of a stranded process may never call the runtime again. So its thread gets the kill signal each time
 * that it has computed for a while. A thread that is still blocked gets none. */
static void watchdog_check_stranded(uint64_t now)
{
    if (now < dog.check_stranded_at_ns)
        return;
    uint64_t next_ns = ESI_NO_DEADLINE;
    for (struct esi_worker *w = esi_worker_next_active(0); w; w = esi_worker_next_active(w->index + 1)) {
        if (!atomic_load_explicit(&w->may_leave_stranded, memory_order_relaxed))
            continue;
        const uint64_t used = used_ns(w->tid);
        const bool has_computed = used - w->used_at_kill_ns >= KILL_AFTER_NS;
        next_ns = MIN(next_ns, now + (has_computed ? 2 * KILL_AFTER_NS : STRANDED_CHECK_NS));
        if (!has_computed)
            continue;
        w->used_at_kill_ns = used;
        if (used - w->used_when_stranded_ns >= STRAND_AFTER_NS)
            w->overdue_slice = w->seen_slice;
        esi_worker_interrupt(w, w->seen_slice, send_kill);
    }
    dog.check_stranded_at_ns = next_ns;
}

/* The worker that slept in the poller may have been woken and compute now. Workers that sleep in their parks
 * would sleep on, and no thread would see a descriptor become ready until that process comes back, or loses
 * its scheduler after 10 ms. So if no worker was in the poller for a whole tick, one of the sleeping ones is
 * woken: it reads the poller and, having nothing else to do, stays there. That is at most two ticks late, and
 * costs one wake-up each time that a process computes for more than a tick. The worker that leaves the poller
 * does not wake another one: it is mostly back within some microseconds, and would pay for a second core each
 * time. relaxed: these are counts. A worker wrongly taken for absent costs one wake-up; one wrongly taken for
 * present is noticed at the next tick. */
static void see_to_the_poller(void)
{
    uint32_t polls = atomic_load_explicit(&esi_node.polls, memory_order_relaxed);
    bool was_left = polls == dog.seen_polls && !atomic_load_explicit(&esi_node.polling, memory_order_relaxed);
    dog.seen_polls = polls;
    if (was_left && atomic_load_explicit(&esi_node.polled, memory_order_relaxed))
        esi_rouse_one();
}

static bool watchdog_check_holders(uint64_t now)
{
    bool needs_ticks = false;
    for (int i = 0; i < esi_node.scheduler_count; i++) {
        struct esi_worker *w = atomic_load_explicit(&esi_node.schedulers[i].holder, memory_order_acquire);
        if (w && watchdog_look_at(w, now))
            needs_ticks = true;
    }
    return needs_ticks;
}

/* Thousands of dedicated threads may be blocked, so a round over them may take several checks. */
static bool watchdog_check_others(uint64_t now)
{
    for (int visits = 0; visits < VISITS_MAX; visits++) {
        struct esi_worker *w = esi_worker_next_active(dog.next_index);
        if (!w) {
            dog.last_round_was_busy = dog.this_round_is_busy;
            dog.this_round_is_busy = false;
            dog.next_index = 0;
            break;
        }
        dog.next_index = w->index + 1;
        if (!atomic_load_explicit(&w->holds, memory_order_relaxed) && watchdog_look_at(w, now))
            dog.this_round_is_busy = true;
    }
    dog.needs_slow_ticks |= dog.next_index != 0;
    return dog.this_round_is_busy || dog.last_round_was_busy;
}

static bool look_at_all(void)
{
    uint64_t now = esi_clock_now_ns();
    live_on(now, LOOK_COUNTS_NS);
    dog.is_tick = now - dog.tick_ns >= ESI_TURN_NS;
    if (dog.is_tick)
        dog.tick_ns = now;
    atomic_store_explicit(&esi_node.coarse_ns, now, memory_order_relaxed);
    dog.needs_slow_ticks = false;
    bool is_busy = esi_spread_at_tick();
    see_to_the_poller();
    is_busy |= watchdog_check_others(now);
    is_busy |= watchdog_check_holders(now);
    esi_workers_join_retired();
    esi_dedicated_tick(now);
    watchdog_report_locks(now);
    watchdog_check_stranded(now);
    return is_busy;
}

static void watchdog_check_quickly(void)
{
    const bool is_eager = dog.quick_checks > QUICK_CHECKS - EAGER_CHECKS;
    live_on(esi_clock_now_ns(), LOOK_COUNTS_NS);
    dog.quick_checks--;
    if (!some_process_waits())
        return;
    for (int i = 0; i < esi_node.scheduler_count; i++) {
        struct esi_worker *w = atomic_load_explicit(&esi_node.schedulers[i].holder, memory_order_acquire);
        if (!w || !atomic_load_explicit(&w->holds, memory_order_relaxed))
            continue;
        const bool was_seen = running_for(w) > 0;
        if (!was_seen)
            w->used_when_seen_ns = used_ns(w->tid);
        if ((was_seen || is_eager) && is_blocked(w))
            watchdog_hand_over_blocked(w, was_seen);
    }
}

/* Waits until the next tick, or until another thread wakes the watchdog. */
static void watchdog_pause(uint64_t pause_ns)
{
    const uint64_t tick_ns = esi_active_promise(esi_clock_now_ns() + pause_ns);
    if (esi_spread_wants_second_check()) {
        /* Quick checks keep their pace, and find a blocked holder anyway. */
        if (!dog.quick_checks && esi_park_wait(&dog.park, esi_clock_now_ns() + ESI_WAKE_NS))
            return;
        esi_spread_check_again(!dog.quick_checks);
    }
    while (dog.quick_checks && esi_clock_now_ns() < tick_ns) {
        if (esi_park_wait(&dog.park, esi_clock_now_ns() + QUICK_NS))
            return;
        watchdog_check_quickly();
    }
    esi_park_wait(&dog.park, tick_ns);
}

/* Is a scheduler awake? Then its worker may begin to run a process after the check. */
static bool somebody_is_awake(void)
{
    return atomic_load_explicit(&esi_node.idle_count, memory_order_seq_cst) < esi_node.scheduler_count;
}

static uint64_t watchdog_check_cycles(bool has_run)
{
    return esi_cycle_hooks.tick ? esi_cycle_hooks.tick(esi_clock_now_ns(), has_run) : ESI_NO_DEADLINE;
}

/* Sleeps until a worker wakes the watchdog. The checks for cycles and of stranded processes interrupt the sleep. */
static void watchdog_sleep(uint64_t check_ns)
{
    while (!esi_park_wait(&dog.park, esi_active_promise(MIN(check_ns, dog.check_stranded_at_ns)))) {
        if (esi_clock_now_ns() >= check_ns)
            check_ns = watchdog_check_cycles(false);
        watchdog_check_stranded(esi_clock_now_ns());
    }
    esi_active_promise(0);
}

/* A static program can be watched, too. Nothing calls that higher layer. */
__asm__(".globl esi_observe_is_wanted");

void esi_watchdog_request_update(void)
{
    dog.wants_update = true;
    esi_park_wake(&dog.park);
}

static void watchdog_on_signal(void)
{
    if (esi_thread_id() != dog.tid) /* a late kill signal for a thread that drives the node */
        return;
    dog.is_signalled = true;
    esi_watchdog_request_update();
}

static void watchdog_main(void *argument)
{
    (void)argument;
    int quiet = 0;
    dog.tid = esi_thread_id();
    dog.has_short_slices = false;
    dog.quick_checks = 0;
    esi_surplus_start();
    esi_rights_check_init(esi_clock_now_ns());
    while (!atomic_load_explicit(&dog.is_stopping, memory_order_acquire)) {
        if ((atomic_exchange(&dog.wants_update, false) || esi_main_thread_is_lent()) && dog.attach)
            dog.attach->update(atomic_exchange(&dog.is_signalled, false));
        esi_os_signals_deliver();
        esi_address_wake_pending();
        const bool is_busy = look_at_all();
        if (is_busy || somebody_is_awake() || esi_main_thread_is_lent())
            quiet = 0;
        else
            quiet++;
        if (esi_rights_check(dog.looked_at_ns, quiet >= QUIET_TICKS))
            quiet = 0;
        esi_surplus_release_due(dog.looked_at_ns, quiet ? RELEASE_IDLE_NS : RELEASE_BUSY_NS);
        const uint64_t check_ns = watchdog_check_cycles(true);
        if (quiet < QUIET_TICKS) {
            watchdog_pause(is_busy ? ESI_TURN_NS : TICK_NS);
            continue;
        }
        /* seq_cst: is_asleep is set before the watchdog reads which schedulers are awake; a worker first
         * wakes up and then reads is_asleep. The stacks that a sleeping worker has closed are counted by
         * then. */
        atomic_store_explicit(&dog.is_asleep, 1, memory_order_seq_cst);
        const bool may_sleep = !somebody_is_awake() && !esi_surplus_count();
        bool is_woken = true;
        if (may_sleep && dog.needs_slow_ticks)
            is_woken = esi_park_wait(&dog.park, esi_active_promise(dog.looked_at_ns + SLOW_TICK_NS));
        else if (may_sleep)
            watchdog_sleep(check_ns);
        atomic_store_explicit(&dog.is_asleep, 0, memory_order_seq_cst);
        quiet = is_woken ? 0 : QUIET_TICKS;
    }
    esi_surplus_stop();
    esi_active_suspend();
}

/* ------------------------------------------------------------ beside a simulated world */

/* The simulated clock and parks cannot be used here: the clock stands, and a park does not sleep. */
static struct {
    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t changed;
    bool is_over;
} watchdog = {.lock = PTHREAD_MUTEX_INITIALIZER};

static uint64_t real_now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * ESI_NS_PER_S + (uint64_t)now.tv_nsec;
}

/* Waits for the next tick of real time. False: the node goes down. */
static bool wait_for_real_tick(void)
{
    uint64_t until_ns = real_now_ns() + REAL_TICK_NS;
    struct timespec until = {(time_t)(until_ns / ESI_NS_PER_S), (long)(until_ns % ESI_NS_PER_S)};
    pthread_mutex_lock(&watchdog.lock);
    while (!watchdog.is_over && pthread_cond_timedwait(&watchdog.changed, &watchdog.lock, &until) == 0) {
    }
    bool goes_on = !watchdog.is_over;
    pthread_mutex_unlock(&watchdog.lock);
    return goes_on;
}

static void simulated_watchdog_main(void *argument)
{
    (void)argument;
    while (wait_for_real_tick()) {
        uint64_t now = real_now_ns();
        live_on(now, REAL_TICK_NS);
        for (int i = 0; i < esi_worker_slots(); i++) {
            struct esi_worker *w = atomic_load_explicit(&esi_node.workers[i], memory_order_acquire);
            uint64_t ran_ns = w ? running_for(w) : 0;
            if (ran_ns)
                watchdog_check_lock(w, ran_ns, now);
            if (ran_ns >= report_after_ns() && !w->is_reported)
                report_long_run(w, ran_ns);
        }
        watchdog_report_locks(now);
    }
}

static void watchdog_start_simulated(void)
{
    pthread_condattr_t by_monotonic;
    pthread_condattr_init(&by_monotonic);
    pthread_condattr_setclock(&by_monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&watchdog.changed, &by_monotonic);
    pthread_condattr_destroy(&by_monotonic);
    watchdog.is_over = false;
}

static void watchdog_end_simulated(void)
{
    pthread_mutex_lock(&watchdog.lock);
    watchdog.is_over = true;
    pthread_cond_signal(&watchdog.changed);
    pthread_mutex_unlock(&watchdog.lock);
}

/* ------------------------------------------------------------ start and stop */

es_err esi_watchdog_start(void)
{
    if (esi_node.is_sim)
        watchdog_start_simulated();
    esi_park_init(&dog.park);
    atomic_store_explicit(&dog.is_stopping, 0, memory_order_relaxed);
    esi_random_seed(&dog.random, esi_node.is_sim ? 0 : esi_clock_now_ns());
    dog.attach = esi_node.is_sim ? NULL : esi_attach_hooks;
    dog.is_signalled = false;
    esi_outside_signal_hook = watchdog_on_signal;
    esi_no_thread_reset();
    esi_os_signals_start(esi_watchdog_wake);
    const char *mark = dog.attach ? dog.attach->start() : NULL;
    sigset_t unblocked;
    sigemptyset(&unblocked);
    if (mark)
        sigaddset(&unblocked, esi_fault_kill_signal());
    es_err error = esi_thread_open(esi_node.is_sim ? simulated_watchdog_main : watchdog_main, NULL,
                                   mark ? mark : "engset-watch", &unblocked, &dog.thread);
    dog.is_started = error == ES_OK;
    if (!dog.is_started && dog.attach)
        dog.attach->stop();
    return error;
}

void esi_watchdog_stop(void)
{
    if (!dog.is_started)
        return;
    atomic_store_explicit(&dog.is_stopping, 1, memory_order_release);
    if (esi_node.is_sim)
        watchdog_end_simulated();
    esi_park_wake(&dog.park);
    esi_thread_join(&dog.thread);
    esi_os_signals_stop();
    if (dog.attach)
        dog.attach->stop();
    if (esi_node.is_sim)
        pthread_cond_destroy(&watchdog.changed);
    dog.is_started = false;
}
