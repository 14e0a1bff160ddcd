/* turns.c - which process runs when, and where: the shared next slot, turns that end by time, events.
 *
 * A hand-over would let waiting processes run, too. So a process here spends its time inside the runtime,
 * where it keeps its scheduler, or the node is driven and has no spare thread. Time is counted in ticks of
 * the watchdog. */
#include "story.h"
#include <engset/chan.h>
#include <engset/par.h>
#include <engset/stream.h>
#include <poll.h>
#include "inspect/hold.h"
#include "platform/clock.h"
#include "proc/schedule/loop.h"
#include "proc/schedule/schedule.h"
#include "real_node.h"

static void play_driven(void (*body)(void))
{
    story_begin(body);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true}), ES_OK);
    es_spawn(story_first, (void *)NULL);
    while (!story_notes.is_told)
        esi_loop_turn(ESI_NO_DEADLINE);
    story_check(es_node_stop(STORY_PATIENCE_MS), "driven node", 0);
}

static void play_threaded_and_driven(void (*body)(void))
{
    play_on_one_scheduler(body);
    play_driven(body);
}

static struct esi_process *wait_until_asleep(es_pid pid)
{
    struct esi_process *p = esi_process_slot(pid.id);
    while (!esi_inbox_is_waiting(&p->inbox))
        es_yield();
    return p;
}

/* Uses no reduction. For a node with one scheduler: only the watchdog sets the coarse clock meanwhile. */
static void work_for_ticks(int count)
{
    esi_enter();
    for (int i = 0; i < count; i++)
        for (const uint64_t end_ns = (uint64_t)es_now_ns() + ESI_TURN_NS; esi_node.coarse_ns < end_ns;)
            esi_hold_pause();
    esi_leave();
}

static void use_few_reductions(void)
{
    es_send(es_self(), message);
    EXPECT(there_is(message));
}

static _Atomic(bool) has_run;

static void runs(void)
{
    has_run = true;
}

static void runs_when_told(void)
{
    es_receive
        es_case(go)
            runs();
}

/* ---- the shared next slot ---- */

struct slice {
    struct esi_worker *worker;
    uint32_t number;
};

static struct slice slice_now(void)
{
    struct esi_worker *w = esi_worker_self();
    return (struct slice){w, w->slice};
}

/* Works for at most so many pauses. True: the stage has run, and the caller is still in `slice`. */
static bool stage_runs_beside(struct slice slice, int pauses)
{
    esi_enter();
    for (int i = 0; i < pauses && !has_run; i++)
        esi_hold_pause();
    const struct slice now = slice_now();
    const bool is_beside = has_run && now.worker == slice.worker && now.number == slice.number;
    esi_leave();
    return is_beside;
}

/* The first attempts show the scheduler that its processes compute. */
static void expect_in_some_attempt(bool (*attempt)(int pauses))
{
    const int64_t end_ns = es_now_ns() + STORY_PATIENCE_MS * INT64_C(1000000);
    bool is_beside = false;
    for (int pauses = 10; !is_beside && es_now_ns() < end_ns; pauses += 10) {
        has_run = false;
        is_beside = attempt(pauses);
    }
    EXPECT(is_beside);
}

static bool attempt_with_message(int pauses)
{
    const es_pid stage = es_spawn(runs_when_told);
    wait_until_asleep(stage);
    const struct slice slice = slice_now();
    es_send(stage, go);
    const bool is_beside = stage_runs_beside(slice, pauses);
    wait_for_end(stage);
    return is_beside;
}

REAL_STORY(a_receiver_runs_while_its_sender_works_on, 1, "")
{
    expect_in_some_attempt(attempt_with_message);
}

static void runs_for_a_value(es_chan_in(int64_t) values)
{
    int64_t value;
    EXPECT(es_chan_recv(values, &value) == ES_OK);
    runs();
}

static bool attempt_with_channel(int pauses)
{
    es_chan(int64_t) values = es_chan_new(int64_t, 0);
    const es_pid stage = es_spawn(runs_for_a_value, es_in(values));
    wait_until_asleep(stage);
    const struct slice slice = slice_now();
    EXPECT(es_chan_send(values, INT64_C(1)) == ES_OK);
    const bool is_beside = stage_runs_beside(slice, pauses);
    wait_for_end(stage);
    return is_beside;
}

REAL_STORY(a_reader_of_a_channel_runs_while_its_writer_works_on, 1, "")
{
    expect_in_some_attempt(attempt_with_channel);
}

static bool attempt_with_branch(int pauses)
{
    bool is_beside = false;
    es_par {
        const struct slice slice = slice_now();
        es_branch(runs);
        is_beside = stage_runs_beside(slice, pauses);
    }
    return is_beside;
}

REAL_STORY(a_branch_runs_while_its_starter_works_on, 1, "")
{
    expect_in_some_attempt(attempt_with_branch);
}

static void expect_runnable(const struct esi_held *held, void *process)
{
    EXPECT(held->process == process && !held->worker && !held->is_asleep);
    EXPECT(!esi_node.schedulers[0].shared_next);
}

/* A single scheduler has no thief, and never decides anew. */
STORY_WITH(inspection_reaches_a_process_in_the_shared_slot, 1, "", play_driven)
{
    struct esi_scheduler *s = &esi_node.schedulers[0];
    s->bypasses_next = true;
    for (bool is_in_slot = false; !is_in_slot;) { /* the turn may end in the send */
        has_run = false;
        const es_pid stage = es_spawn(runs_when_told);
        struct esi_process *p = wait_until_asleep(stage);
        es_send(stage, go);
        is_in_slot = s->shared_next == p;
        EXPECT(!is_in_slot || esi_process_hold(stage, expect_runnable, p));
        wait_for_end(stage);
        EXPECT(has_run);
    }
}

/* ---- turns ---- */

/* Several turns, and a small part of the reductions of one. */
enum { TICKS_MAX = 20 };

STORY_WITH(a_process_that_uses_few_reductions_gives_way, 1, "", play_threaded_and_driven)
{
    has_run = false;
    es_spawn(runs);
    for (int i = 0; i < TICKS_MAX && !has_run; i++) {
        work_for_ticks(1);
        use_few_reductions();
    }
    EXPECT(has_run);
}

static es_next answer(void *unused, es_term to)
{
    (void)unused;
    es_send(to, go);
    return ES_CONTINUE;
}

/* It has no stack, so each switch to it is a pick of the scheduler. */
static void answers(void)
{
    es_react(answer, NULL);
}

/* Each round trip uses a reduction or more, so the loop lasts for several turns. */
static void expect_a_timer_to_interrupt_round_trips(void)
{
    has_run = false;
    const es_pid partner = es_spawn(answers), sleeper = es_spawn(runs_when_told);
    wait_until_asleep(partner);
    wait_until_asleep(sleeper);
    es_send_after(20, sleeper, go);
    const int64_t due_ns = es_now_ns() + 25 * INT64_C(1000000);
    for (int late = 0; late < 4 * ESI_BUDGET && !has_run; late += es_now_ns() > due_ns) {
        es_send(partner, es_self());
        EXPECT(got(go));
    }
    EXPECT(has_run);
}

STORY_WITH(two_processes_that_wake_each_other_give_way, 1, "", play_driven)
{
    expect_a_timer_to_interrupt_round_trips();
}

STORY_WITH(they_also_give_way_if_one_is_pinned, 1, "", play_driven)
{
    es_pin();
    expect_a_timer_to_interrupt_round_trips();
    es_unpin();
}

/* ---- events: one thread runs all processes ---- */

enum { BUSY = 4, WAITERS = 3 };

static struct waiter {
    es_pid pid;
    int pipe[2];
    int64_t reductions; /* before its event; each slice adds to them */
} waiters[WAITERS];
static int busy_count;
static bool are_events_due;

static void uses_up_its_turns(void)
{
    busy_count++;
    while (!are_events_due)
        use_few_reductions();
    for (int i = 0; i < WAITERS; i++)
        EXPECT((int64_t)esi_process_slot(waiters[i].pid.id)->reductions > waiters[i].reductions);
    busy_count--;
}

static void expect_waiters_first(void (*wait)(struct waiter *), void (*cause_event)(struct waiter *))
{
    are_events_due = false;
    for (int i = 0; i < WAITERS; i++) {
        waiters[i].pid = es_spawn(wait, &waiters[i]);
        waiters[i].reductions = (int64_t)wait_until_asleep(waiters[i].pid)->reductions;
    }
    for (int i = 0; i < BUSY; i++)
        es_spawn(uses_up_its_turns);
    while (busy_count < BUSY)
        es_yield();
    for (int i = 0; i < WAITERS; i++)
        cause_event(&waiters[i]);
    work_for_ticks(4); /* the next pick reads the clock and the poller */
    are_events_due = true;
    while (busy_count > 0)
        es_yield();
}

static void waits_for_timer(struct waiter *waiter)
{
    (void)waiter;
    waits();
}

static void start_timer(struct waiter *waiter)
{
    es_send_after(1, waiter->pid, go);
}

STORY_WITH(processes_that_timers_wake_run_before_those_that_used_up_a_turn, 1, "", play_driven)
{
    expect_waiters_first(waits_for_timer, start_timer);
}

static void waits_for_pipe(struct waiter *waiter)
{
    EXPECT(es_wait_fd(waiter->pipe[0], POLLIN, ES_INFINITY) == POLLIN);
    waits();
}

static void write_to_pipe(struct waiter *waiter)
{
    EXPECT(write(waiter->pipe[1], "x", 1) == 1);
}

static void play_with_pipes(void (*body)(void))
{
    for (int i = 0; i < WAITERS; i++)
        assert_int_equal(pipe(waiters[i].pipe), 0);
    play_driven(body);
    for (int i = 0; i < WAITERS; i++) {
        close(waiters[i].pipe[0]);
        close(waiters[i].pipe[1]);
    }
}

STORY_WITH(processes_that_descriptors_wake_run_before_those_that_used_up_a_turn, 1, "", play_with_pipes)
{
    expect_waiters_first(waits_for_pipe, write_to_pipe);
}

static int wake_ups_left;

/* While one of them works, the timers of the others become due. */
static void sleeps_and_works(void)
{
    for (; wake_ups_left > 0; wake_ups_left--) {
        es_sleep(1);
        work_for_ticks(2);
        has_run = true;
    }
}

STORY_WITH(events_do_not_starve_a_process_that_used_up_its_turn, 1, "", play_driven)
{
    has_run = false;
    wake_ups_left = 512;
    for (int i = 0; i < WAITERS; i++)
        es_spawn(sleeps_and_works);
    while (!has_run)
        use_few_reductions();
    EXPECT(wake_ups_left > 0);
    wake_ups_left = 0;
}
