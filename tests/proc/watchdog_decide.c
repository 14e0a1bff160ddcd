/* watchdog_decide.c - each threshold of the watchdog, on samples: 1 ns before it, and at it. */
#include "case.h"
#include "proc/schedule/watchdog/decide.h"

#define US(count) ((count)*UINT64_C(1000))
#define MS(count) US((count)*1000)

#define BEGIN_NS MS(7000) /* of the turn, by all three clocks */

enum { BLOCKED = ESI_ACT_HAND_OVER_BLOCKED | ESI_ACT_KEEP_CHECKING };

/* The facts of one worker. The decisions get a reading only if they ask for it. */
static struct esi_watch_sample facts;
static struct esi_watch_state memory;
static struct esi_watch_round check;
static struct esi_watch_plan plan;
static unsigned readings; /* that the last decision has asked for */

/* Decides `ran_ns` after the turn began, of which the thread has computed `used_ns`. Returns the actions. */
static unsigned decide(esi_watch_decider *decider, uint64_t ran_ns, uint64_t used_ns)
{
    check.lived_ns = BEGIN_NS + ran_ns;
    check.now_ns = check.lived_ns;
    facts.used_ns = BEGIN_NS + used_ns;
    for (readings = 0;; readings |= plan.missing_reading) {
        struct esi_watch_sample sample = facts;
        sample.readings = readings;
        sample.used_ns = readings & ESI_READING_USED ? facts.used_ns : 0;
        sample.thread_state = readings & ESI_READING_THREAD_STATE ? facts.thread_state : ESI_THREAD_UNKNOWN;
        sample.clock_runs = (readings & ESI_READING_CLOCK_RUNS) && facts.clock_runs;
        sample.must_end = (readings & ESI_READING_MUST_END) && facts.must_end;
        sample.place = readings & ESI_READING_PLACE ? facts.place : ESI_PLACE_RETURNED;
        plan = decider(&memory, &sample, &check);
        if (!plan.missing_reading)
            return plan.actions;
        assert_int_equal(plan.actions, 0);
        assert_int_equal(plan.missing_reading & readings, 0);
    }
}

#define EXPECT_PLAN(decision, ran_ns, used_ns, actions) \
    assert_int_equal(decide(esi_watch_decide_##decision, (ran_ns), (used_ns)), (actions))

/* A holder has begun to compute, and one tick has seen that. */
static int turn_begin(void **state)
{
    (void)state;
    memory = (struct esi_watch_state){0};
    check = (struct esi_watch_round){.is_tick = true};
    facts = (struct esi_watch_sample){.slice = 5,
                                      .is_running = true,
                                      .has_scheduler = true,
                                      .next_timer_ns = UINT64_MAX,
                                      .thread_state = ESI_THREAD_RUNNABLE,
                                      .must_end = true,
                                      .place = ESI_PLACE_UNKNOWN};
    EXPECT_PLAN(turn, 0, 0, ESI_ACT_FORGET_PLACE | ESI_ACT_COUNT_TICK);
    facts.turn_ticks = 1;
    return 0;
}

FIXTURE(turn_begin, NULL)

/* ---- turns ---- */

TEST(the_second_tick_ends_a_turn_unless_the_thread_has_mostly_waited_for_a_core)
{
    EXPECT_PLAN(turn, MS(1), US(500) - 1, 0);
    EXPECT_PLAN(turn, MS(1), US(500), ESI_ACT_COUNT_TICK | ESI_ACT_END_TURN);
    assert_int_equal(readings, ESI_READING_USED);
    facts.thread_state = ESI_THREAD_BLOCKED;
    EXPECT_PLAN(turn, MS(2), US(500), ESI_ACT_COUNT_TICK | ESI_ACT_END_TURN);
    check.is_tick = false;
    EXPECT_PLAN(turn, MS(3), MS(2), 0);
}

TEST(a_holder_that_is_blocked_beside_a_queue_gets_a_quick_check_before_2_ms)
{
    check.is_tick = false;
    facts.thread_state = ESI_THREAD_BLOCKED;
    EXPECT_PLAN(turn, MS(1), 0, 0);
    facts.has_waiting = true;
    EXPECT_PLAN(turn, MS(2) - 1, US(500) - 1, ESI_ACT_CHECK_QUICKLY);
    EXPECT_PLAN(turn, MS(2) - 1, US(500), 0);
    EXPECT_PLAN(turn, MS(2), 0, 0);
    check.quick_checks = 1;
    EXPECT_PLAN(turn, MS(1), 0, 0);
}

TEST(a_new_turn_inherits_nothing_from_the_last)
{
    facts.place = ESI_PLACE_KNOWN;
    facts.has_exit_signal = true;
    for (uint64_t begin_ns = 0; begin_ns < MS(4000); begin_ns += MS(2000)) {
        EXPECT_PLAN(process, begin_ns + MS(2), 0, ESI_ACT_FORGET_PLACE);
        EXPECT_PLAN(report, begin_ns + MS(1000), 0, ESI_ACT_REPORT);
        facts.slice++;
        facts.turn_ticks = 0;
        EXPECT_PLAN(turn, begin_ns + MS(2000), 0, ESI_ACT_FORGET_PLACE | ESI_ACT_COUNT_TICK);
        assert_int_equal(esi_watch_ran_ns(&memory, &facts, &check), 0);
    }
}

TEST(a_thread_without_a_scheduler_needs_only_slow_ticks_after_50_ms_unless_it_is_killed)
{
    check.lived_ns = BEGIN_NS + MS(50);
    assert_true(esi_watch_needs_ticks(&memory, &facts, &check));
    facts.has_scheduler = false;
    assert_false(esi_watch_needs_ticks(&memory, &facts, &check));
    check.lived_ns--;
    assert_true(esi_watch_needs_ticks(&memory, &facts, &check));
    facts.has_exit_signal = true;
    EXPECT_PLAN(process, MS(60), 0, ESI_ACT_FORGET_PLACE);
    assert_true(esi_watch_needs_ticks(&memory, &facts, &check));
    facts.is_running = false;
    assert_false(esi_watch_needs_ticks(&memory, &facts, &check));
}

/* ---- handovers ---- */

TEST(a_blocked_holder_loses_its_scheduler_after_2_ms_unless_the_runtime_blocks)
{
    facts.thread_state = ESI_THREAD_BLOCKED;
    EXPECT_PLAN(handover, MS(2) - 1, 0, 0);
    assert_int_equal(readings, 0);
    EXPECT_PLAN(handover, MS(2), 0, BLOCKED);
    facts.is_in_runtime = true;
    EXPECT_PLAN(handover, MS(2), 0, 0);
}

TEST(a_holder_that_computes_loses_its_scheduler_after_10_ms_or_beside_a_backlog_after_4)
{
    EXPECT_PLAN(handover, MS(10) - 1, MS(9), 0);
    EXPECT_PLAN(handover, MS(10), MS(9), ESI_ACT_HAND_OVER);
    facts.has_backlog = true;
    EXPECT_PLAN(handover, MS(4) - 1, MS(3), 0);
    EXPECT_PLAN(handover, MS(4), MS(3), ESI_ACT_HAND_OVER);
}

TEST(a_timer_that_is_due_takes_the_scheduler_a_tick_after_the_turn)
{
    facts.next_timer_ns = BEGIN_NS + MS(3);
    facts.turn_ticks = 2;
    EXPECT_PLAN(handover, MS(3), MS(3), 0);
    facts.turn_ticks = 3;
    EXPECT_PLAN(handover, MS(3) - 1, MS(2), 0);
    EXPECT_PLAN(handover, MS(3), MS(3), ESI_ACT_HAND_OVER);
}

TEST(a_driven_node_has_no_handovers_and_a_test_can_force_or_forbid_them)
{
    check.handovers = ESI_WATCH_FORCED;
    EXPECT_PLAN(handover, 1, 0, ESI_ACT_HAND_OVER);
    facts.thread_state = ESI_THREAD_BLOCKED;
    check.handovers = ESI_WATCH_FORBIDDEN;
    EXPECT_PLAN(handover, MS(100), 0, 0);
    EXPECT_PLAN(quickly, MS(100), 0, 0);
    check.handovers = ESI_WATCH_NORMAL;
    check.is_driven = true;
    EXPECT_PLAN(handover, MS(100), 0, 0);
}

TEST(without_proc_a_thread_counts_as_blocked_if_its_clock_has_not_run_since_the_last_check)
{
    facts.thread_state = ESI_THREAD_UNKNOWN;
    EXPECT_PLAN(handover, MS(2), 1, 0);
    EXPECT_PLAN(handover, MS(2), 1, 0); /* the same check */
    EXPECT_PLAN(handover, MS(3), 2, 0);
    EXPECT_PLAN(handover, MS(4), 2, BLOCKED);
}

TEST(only_an_eager_quick_check_acts_on_a_turn_that_it_sees_for_the_first_time)
{
    EXPECT_PLAN(quickly, US(60), 0, 0);
    facts.thread_state = ESI_THREAD_BLOCKED;
    EXPECT_PLAN(quickly, US(120), 0, BLOCKED);
    facts.slice++;
    EXPECT_PLAN(quickly, US(180), 0, ESI_ACT_FORGET_PLACE);
    facts.slice++;
    check.is_eager = true;
    EXPECT_PLAN(quickly, US(240), 0, ESI_ACT_FORGET_PLACE | ESI_ACT_HAND_OVER_BLOCKED);
}

/* ---- a process that does not come back ---- */

TEST(a_long_job_is_noticed_once_after_half_a_turn_without_a_scheduler_and_the_checks_become_rarer)
{
    EXPECT_PLAN(process, MS(8), MS(8), 0);
    facts.has_scheduler = false;
    EXPECT_PLAN(process, MS(8), US(500) - 1, 0);
    EXPECT_PLAN(process, MS(9) - 1, US(500), 0);
    assert_int_equal(readings, 0);
    EXPECT_PLAN(process, MS(9), US(500), ESI_ACT_NOTICE_LONG_JOB);
    EXPECT_PLAN(process, MS(900), MS(800), 0);
}

TEST(the_checks_for_a_long_job_are_at_most_125_ms_apart)
{
    facts.has_scheduler = false;
    EXPECT_PLAN(process, MS(4000), 0, ESI_ACT_CHECK_LOCK);
    EXPECT_PLAN(process, MS(4125) - 1, MS(1), 0);
    EXPECT_PLAN(process, MS(4125), MS(1), ESI_ACT_NOTICE_LONG_JOB);
}

TEST(the_watchdog_answers_for_a_process_that_has_computed_for_5_ms_or_is_blocked_after_10)
{
    facts.is_asked_if_alive = true;
    EXPECT_PLAN(process, MS(1), MS(1), 0);
    EXPECT_PLAN(process, MS(20), MS(6) - 1, 0);
    EXPECT_PLAN(process, MS(20), MS(6), ESI_ACT_ANSWER);
    facts.thread_state = ESI_THREAD_BLOCKED;
    EXPECT_PLAN(process, MS(10) - 1, MS(1), 0);
    EXPECT_PLAN(process, MS(10), MS(1), ESI_ACT_ANSWER);
}

TEST(killed_residents_are_evicted_after_2_ms_and_locks_are_checked_each_second)
{
    facts.has_residents_waiting = true;
    EXPECT_PLAN(process, MS(2) - 1, 0, 0);
    EXPECT_PLAN(process, MS(2), 0, ESI_ACT_EVICT);
    EXPECT_PLAN(process, MS(1000) - 1, 0, ESI_ACT_EVICT);
    EXPECT_PLAN(process, MS(1000), 0, ESI_ACT_EVICT_OVERDUE | ESI_ACT_CHECK_LOCK);
    EXPECT_PLAN(simulated, MS(2000) - 1, 0, 0);
    EXPECT_PLAN(simulated, MS(2000), 0, ESI_ACT_CHECK_LOCK);
}

/* ---- kills ---- */

/* The signal is first seen 2 ms into the turn. Neither long jobs nor locks are checked. */
static int kill_begin(void **state)
{
    turn_begin(state);
    memory.check_long_job_at_ns = UINT64_MAX;
    memory.check_lock_at_ns = UINT64_MAX;
    facts.has_scheduler = false;
    facts.has_exit_signal = true;
    EXPECT_PLAN(process, MS(2) - 1, 0, 0);
    EXPECT_PLAN(process, MS(2), 0, ESI_ACT_FORGET_PLACE);
    return 0;
}

FIXTURE(kill_begin, NULL)

#define EXPECT_KILL(waited_ns, used_ns, actions) \
    EXPECT_PLAN(process, MS(2) + (waited_ns), (used_ns), (actions))

TEST(a_signal_interrupts_after_10_ms_if_it_ends_the_process_and_strands_it_a_second_later)
{
    EXPECT_KILL(MS(10) - 1, 0, 0);
    facts.must_end = false;
    EXPECT_KILL(MS(10), 0, 0);
    facts.must_end = true;
    EXPECT_KILL(MS(10), 0, ESI_ACT_INTERRUPT);
    EXPECT_KILL(MS(1010), 0, ESI_ACT_INTERRUPT);
    assert_int_equal(readings, 0);
    EXPECT_KILL(MS(1010) + 1, 0, ESI_ACT_STRAND);
    facts.has_scheduler = true;
    EXPECT_KILL(MS(1010) + 1, 0, ESI_ACT_INTERRUPT);
}

TEST(a_second_signal_waits_its_own_time_and_is_examined_again)
{
    EXPECT_KILL(MS(10), 0, ESI_ACT_INTERRUPT);
    facts.has_exit_signal = false;
    EXPECT_KILL(MS(11), 0, 0);
    facts.has_exit_signal = true;
    facts.must_end = false;
    EXPECT_KILL(MS(12), 0, ESI_ACT_FORGET_PLACE);
    EXPECT_KILL(MS(22), 0, 0);
}

TEST(a_process_that_releases_a_library_has_10_ms_of_processor_time_within_half_a_second)
{
    facts.is_finishing = true;
    EXPECT_KILL(MS(500) - 1, MS(10) - 1, 0);
    EXPECT_KILL(MS(500) - 1, MS(10), ESI_ACT_INTERRUPT);
    EXPECT_KILL(MS(500), 0, ESI_ACT_INTERRUPT);
    facts.thread_state = ESI_THREAD_BLOCKED;
    EXPECT_KILL(MS(10), 0, ESI_ACT_INTERRUPT);
}

TEST(each_stage_after_the_grace_of_a_deferred_kill_has_10_ms_of_processor_time)
{
    facts.is_kill_deferred = true;
    EXPECT_KILL(MS(1100), MS(10) - 1, 0);
    EXPECT_KILL(MS(1100), MS(10), ESI_ACT_END_GRACE);
    facts.is_kill_overdue = true;
    EXPECT_KILL(MS(1200), MS(20) - 1, 0);
    EXPECT_KILL(MS(1200), MS(20), ESI_ACT_INTERRUPT);
    EXPECT_KILL(MS(1200), MS(30), ESI_ACT_INTERRUPT);
    EXPECT_KILL(MS(1200), MS(40) - 1, ESI_ACT_INTERRUPT);
    EXPECT_KILL(MS(1200), MS(40), ESI_ACT_STRAND);
}

TEST(a_late_watchdog_interrupts_a_deferred_kill_twice_before_it_strands_the_process)
{
    facts.is_kill_deferred = true;
    EXPECT_KILL(MS(1100), MS(1100), ESI_ACT_END_GRACE);
    facts.is_kill_overdue = true;
    EXPECT_KILL(MS(1200), MS(1200), ESI_ACT_INTERRUPT);
    EXPECT_KILL(MS(1300), MS(1300), ESI_ACT_INTERRUPT);
    EXPECT_KILL(MS(1400), MS(1400), ESI_ACT_STRAND);
}

TEST(a_deferred_kill_strands_a_blocked_thread_after_its_grace_and_any_thread_after_1500_ms)
{
    facts.is_kill_deferred = true;
    EXPECT_KILL(MS(1500) - 1, 0, 0);
    EXPECT_KILL(MS(1500), 0, ESI_ACT_STRAND);
    facts.thread_state = ESI_THREAD_BLOCKED;
    EXPECT_KILL(MS(1010) + 1, 0, ESI_ACT_STRAND);
}

TEST(a_stranded_thread_is_interrupted_after_each_10_ms_of_processor_time_and_loses_its_grace_after_a_second)
{
    memory.used_when_stranded_ns = memory.used_at_kill_ns;
    EXPECT_PLAN(stranded, MS(2000), MS(10) - 1, 0);
    assert_int_equal(plan.next_check_ns, BEGIN_NS + MS(2500));
    EXPECT_PLAN(stranded, MS(2500), MS(10), ESI_ACT_INTERRUPT);
    assert_int_equal(plan.next_check_ns, BEGIN_NS + MS(2520));
    EXPECT_PLAN(stranded, MS(2520), MS(20) - 1, 0);
    const struct esi_watch_state before = memory;
    EXPECT_PLAN(stranded, MS(4000), MS(1000) - 1, ESI_ACT_INTERRUPT);
    memory = before;
    EXPECT_PLAN(stranded, MS(4000), MS(1000), ESI_ACT_END_GRACE | ESI_ACT_INTERRUPT);
}

/* ---- the report of a long run ---- */

FIXTURE(turn_begin, NULL)

TEST(a_blocked_process_is_reported_once_after_a_second_unless_it_has_just_returned)
{
    facts.place = ESI_PLACE_RETURNED;
    EXPECT_PLAN(report, MS(1000), 0, 0);
    facts.place = ESI_PLACE_KNOWN;
    EXPECT_PLAN(report, MS(1000) - 1, 0, 0);
    assert_int_equal(readings, 0);
    EXPECT_PLAN(report, MS(1000), 0, ESI_ACT_REPORT);
    EXPECT_PLAN(report, MS(5000), 0, 0);
}

TEST(a_driven_node_reports_after_100_ms)
{
    check.is_driven = true;
    facts.place = ESI_PLACE_KNOWN;
    EXPECT_PLAN(report, MS(100) - 1, 0, 0);
    EXPECT_PLAN(report, MS(100), 0, ESI_ACT_REPORT);
}

TEST(only_a_thread_that_surely_computes_is_asked_for_its_place)
{
    EXPECT_PLAN(report, MS(1000), 0, ESI_ACT_FORGET_PLACE);
    EXPECT_PLAN(report, MS(1001), MS(1) - 1, 0);
    facts.thread_state = ESI_THREAD_BLOCKED;
    EXPECT_PLAN(report, MS(1002), MS(1), 0);
    facts.thread_state = ESI_THREAD_UNKNOWN;
    EXPECT_PLAN(report, MS(1003), MS(1), 0);
    facts.clock_runs = true;
    EXPECT_PLAN(report, MS(1004), MS(1), ESI_ACT_ASK_FOR_PLACE);
    facts.has_told_place = true;
    EXPECT_PLAN(report, MS(1005), MS(2), ESI_ACT_REPORT);
}

TEST(a_report_waits_for_the_place_until_half_a_second_after_the_first_request)
{
    EXPECT_PLAN(report, MS(1000), 0, ESI_ACT_FORGET_PLACE);
    EXPECT_PLAN(report, MS(1400), MS(1), ESI_ACT_ASK_FOR_PLACE);
    EXPECT_PLAN(report, MS(1900) - 1, MS(2), ESI_ACT_ASK_FOR_PLACE);
    EXPECT_PLAN(report, MS(1900), MS(2), ESI_ACT_REPORT);
}
