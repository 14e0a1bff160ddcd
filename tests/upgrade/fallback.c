/* tests/upgrade/fallback.c - crashes are compared by kind, a refusal needs a control, and a trial is counted. */
#include "fixtures/bugs.h"
#include "release.h"
#include "upgrade/release/attempts_io.h"
#include "upgrade/trial/alarm.h"
#include "upgrade/trial/kinds.h"
#include "upgrade/trial/trial.h"

/* ---- kinds ---- */

static const char *first_module;

static void bugs_first(void)
{
    if (EXPECT(es_release_open(&release) == ES_OK) &&
        EXPECT(es_application_start("bugs", ES_START_TEMPORARY, ES_INFINITY, NULL) == ES_OK))
        release_body();
}

static void play_bugs(void (*body)(void))
{
    release_body = body;
    folder_make_empty();
    put("1", "bugs.so", first_module ?: "bugs_1.so");
    put("2", "bugs.so", "bugs_2.so");
    put("3", "bugs.so", "bugs_3.so");
    put("4", "bugs.so", "bugs_4.so");
    (void)story_trace(bugs_first, 1);
    remove_all(folder);
}

static void play_bugs_stripped(void (*body)(void))
{
    first_module = "bugs_stripped.so";
    play_bugs(body);
    first_module = NULL;
}

#define BUGS_STORY(name) STORY_WITH(name, 1, "", play_bugs)

/* Ten jobs crash per second. */
static void jobs_crash_with(es_atom bug, es_term argument, int count)
{
    for (int i = 0; i < count; i++) {
        EXPECT(ANSWERS(jobs, ES_TUPLE(bug, argument), es_am_ok));
        es_sleep(100);
    }
}

#define CRASH_WITH(bug, argument, count) jobs_crash_with(bug, es_lend(argument), count)
#define CRASH(bug, count)                CRASH_WITH(bug, (int)ES_OK, count)

/* The sum of the crashes cannot reject a version after that. */
static void upgrade_after_old_bug(const char *version)
{
    CRASH(aborts_in_old, 300);
    EXPECT(UPGRADE(version) == ES_OK);
}

static bool status_has(const char *text)
{
    return DO(STATUS) == ES_OK && PRINTS(text);
}

BUGS_STORY(an_old_bug_does_not_hide_a_new_one)
{
    upgrade_after_old_bug("2");
    CRASH(aborts_in_old, 10);
    CRASH(aborts_in_new, 4);
    EXPECT(RUNS("2"));
    CRASH(aborts_in_new, 1);
    EXPECT(RUNS("1"));
    EXPECT(status_has("refused: it has crashed 5 times"));
    EXPECT(status_has("version 1 0 times in 30.0 s, with sigabrt in new_bug"));
}

BUGS_STORY(nor_one_in_its_caller_that_prevents_it)
{
    upgrade_after_old_bug("2");
    CRASH(aborts_in_caller, 5);
    EXPECT(RUNS("1"));
}

BUGS_STORY(another_signal_in_the_same_function_is_another_kind)
{
    upgrade_after_old_bug("2");
    CRASH(faults_in_old, 5);
    EXPECT(RUNS("1"));
}

BUGS_STORY(another_caller_is_another_kind_while_the_old_one_continues)
{
    upgrade_after_old_bug("2");
    CRASH(aborts_elsewhere, 10);
    EXPECT(RUNS("2"));
    CRASH(aborts_in_old, 1);
    CRASH(aborts_elsewhere, 1);
    EXPECT(RUNS("1"));
}

BUGS_STORY(an_error_that_the_runtime_finds_has_its_functions)
{
    CRASH_WITH(must_in_old, (int)ES_EINVAL, 300);
    EXPECT(UPGRADE("2") == ES_OK);
    CRASH_WITH(must_in_old, (int)ES_EINVAL, 10);
    EXPECT(RUNS("2"));
    CRASH_WITH(must_in_new, (int)ES_EINVAL, 5);
    EXPECT(status_has("with ES_EINVAL in new_bug"));
}

BUGS_STORY(an_exit_has_the_kind_of_the_head_of_its_reason)
{
    CRASH_WITH(exits_with, ES_TUPLE(crash, 1), 300);
    EXPECT(UPGRADE("2") == ES_OK);
    CRASH_WITH(exits_with, ES_TUPLE(crash, fine), 10);
    EXPECT(RUNS("2"));
    CRASH_WITH(exits_with, ES_TUPLE(ES_TUPLE(slow, 1), 2), 5);
    EXPECT(status_has("with slow in job_main"));
}

static void keeps_the_old_bug(const char *version)
{
    upgrade_after_old_bug(version);
    CRASH(aborts_in_old, 100);
    EXPECT(!es_release_falls_back());
    EXPECT(RUNS(version));
}

BUGS_STORY(a_version_that_keeps_an_old_bug_stays)
{
    keeps_the_old_bug("2");
}

BUGS_STORY(so_does_one_that_has_renamed_its_function)
{
    keeps_the_old_bug("3");
}

BUGS_STORY(so_does_one_that_has_moved_it_to_a_helper)
{
    keeps_the_old_bug("4");
}

STORY_WITH(so_does_one_whose_predecessor_has_no_symbols, 1, "", play_bugs_stripped)
{
    keeps_the_old_bug("2");
}

BUGS_STORY(the_reasons_of_an_outage_count_only_in_the_sum)
{
    upgrade_after_old_bug("2");
    CRASH_WITH(exits_with, ES_TUPLE(ES_TUPLE(es_am_timeout, 1), 2), 10);
    CRASH_WITH(exits_with, es_am_system_limit, 10);
    CRASH_WITH(must_in_new, (int)ES_EOS, 10);
    EXPECT(!es_release_falls_back());
    EXPECT(RUNS("2"));
}

BUGS_STORY(a_kind_that_a_short_run_may_have_missed_needs_a_higher_rate)
{
    CRASH(aborts_in_old, 20);
    EXPECT(UPGRADE("2") == ES_OK);
    for (int i = 0; i < 10; i++) {
        es_sleep(500);
        CRASH(aborts_in_new, 1);
    }
    EXPECT(RUNS("2"));
}

static void crash_in_each_of_many_kinds(void)
{
    char name[16];
    for (int i = 0; i < ESI_KINDS_MAX; i++) {
        snprintf(name, sizeof name, "kind%d", i);
        CRASH_WITH(exits_with, named(name), 1);
    }
}

BUGS_STORY(crashes_beyond_the_bound_on_kinds_may_be_of_any_kind)
{
    crash_in_each_of_many_kinds();
    keeps_the_old_bug("2");
    crash_in_each_of_many_kinds();
    CRASH(aborts_in_new, 20);
    EXPECT(RUNS("2"));
}

/* ---- es_release_falls_back() ---- */

BUGS_STORY(one_crash_of_a_new_kind_suffices_if_the_program_asks)
{
    CRASH(aborts_in_new, 1);
    EXPECT(!es_release_falls_back());
    upgrade_after_old_bug("2");
    CRASH(aborts_in_new, 1);
    EXPECT(!es_release_falls_back());
    CRASH(faults_in_old, 1);
    EXPECT(RUNS("2"));
    EXPECT(es_release_falls_back());
    EXPECT(es_release_falls_back());
    EXPECT(SOON(RUNS("1")));
    EXPECT(!es_release_falls_back());
    EXPECT(status_has("refused: it has crashed 1 times"));
}

BUGS_STORY(an_earlier_crash_was_that_of_another_job)
{
    upgrade_after_old_bug("2");
    CRASH(aborts_in_new, 1);
    es_sleep(10000);
    CRASH(aborts_in_old, 3);
    EXPECT(!es_release_falls_back());
}

STORY(without_a_release_nothing_falls_back, "")
{
    EXPECT(!es_release_falls_back());
}

/* ---- the control ---- */

static bool is_withdrawn(void)
{
    return status_has("the refusal of version 2 is withdrawn") && !PRINTS("refused:");
}

static void falls_back_in_an_outage(void)
{
    es_sleep(100000);
    EXPECT(UPGRADE("2") == ES_OK);
    CRASH_WITH(exits_with, es_am_noproc, 5);
    EXPECT(RUNS("1"));
    EXPECT(status_has("refused:"));
}

BUGS_STORY(a_refusal_is_withdrawn_if_the_known_good_version_fails_too_but_only_twice)
{
    for (int round = 1; round <= 3; round++) {
        es_sleep(1000000); /* the known good version's rate falls again */
        falls_back_in_an_outage();
        EXPECT(!PRINTS("withdrawn"));
        EXPECT(UPGRADE("2") == ES_EINVAL); /* an updater's attempt does not end the control */
        CRASH_WITH(exits_with, es_am_noproc, 4);
        EXPECT(!is_withdrawn());
        CRASH_WITH(exits_with, es_am_noproc, 1);
        EXPECT(is_withdrawn() == (round < 3));
        EXPECT(RUNS("1"));
    }
}

BUGS_STORY(the_control_lasts_for_a_minute)
{
    falls_back_in_an_outage();
    es_sleep(61000);
    CRASH_WITH(exits_with, es_am_noproc, 20);
    EXPECT(!is_withdrawn());
}

BUGS_STORY(an_outage_late_in_that_minute_still_counts)
{
    falls_back_in_an_outage();
    es_sleep(58000);
    CRASH_WITH(exits_with, es_am_noproc, 5);
    EXPECT(is_withdrawn());
}

BUGS_STORY(the_usual_crashes_of_the_known_good_version_withdraw_nothing)
{
    CRASH(aborts_in_old, 5);
    es_sleep(10000);
    EXPECT(UPGRADE("2") == ES_OK);
    CRASH(aborts_in_new, 5);
    EXPECT(RUNS("1"));
    for (int i = 0; i < 20; i++) {
        es_sleep(2000);
        CRASH(aborts_in_old, 1);
    }
    EXPECT(!is_withdrawn());
}

BUGS_STORY(only_the_same_kind_withdraws_a_refusal_for_a_kind)
{
    upgrade_after_old_bug("2");
    CRASH(aborts_in_new, 5);
    EXPECT(RUNS("1"));
    CRASH(faults_in_old, 10);
    CRASH(aborts_elsewhere, 10);
    EXPECT(!is_withdrawn());
    CRASH(aborts_in_new, 1);
    EXPECT(is_withdrawn());
}

BUGS_STORY(the_kind_also_decides_after_a_fallback_for_the_sum)
{
    EXPECT(UPGRADE("2") == ES_OK);
    CRASH(aborts_in_new, 5);
    EXPECT(status_has("refused: it has crashed 5 times"));
    CRASH(aborts_in_old, 10);
    CRASH_WITH(exits_with, es_am_noproc, 10);
    EXPECT(!is_withdrawn());
    CRASH(aborts_in_new, 1);
    EXPECT(is_withdrawn());
}

BUGS_STORY(a_crash_of_that_kind_before_the_trials_withdraws_the_refusal_but_only_twice)
{
    CRASH(aborts_in_old, 1);
    for (int round = 1; round <= 3; round++) {
        es_sleep(100000);
        EXPECT(UPGRADE("2") == ES_OK);
        CRASH(aborts_in_old, 5);
        EXPECT(RUNS("1"));
        EXPECT(is_withdrawn() == (round < 3));
    }
}

BUGS_STORY(a_crash_of_an_earlier_good_version_does_not)
{
    CRASH(aborts_in_new, 1);
    EXPECT(UPGRADE("3") == ES_OK);
    EXPECT(DO(PROMOTE) == ES_OK);
    EXPECT(UPGRADE("2") == ES_OK);
    CRASH(aborts_in_new, 5);
    EXPECT(RUNS("3"));
    EXPECT(!is_withdrawn());
}

/* The known good version has had the old bug once. */
static void upgrade_and_meet_old_bug(int count)
{
    CRASH(aborts_in_old, 1);
    es_sleep(100000);
    EXPECT(UPGRADE("2") == ES_OK);
    CRASH(aborts_in_old, count);
}

BUGS_STORY(an_old_bug_among_the_crashes_does_not_excuse_a_new_one)
{
    upgrade_and_meet_old_bug(2);
    CRASH(aborts_in_new, 2);
    CRASH(faults_in_old, 1);
    EXPECT(RUNS("1"));
    EXPECT(!is_withdrawn());
}

BUGS_STORY(nor_crashes_without_a_kind_for_which_only_their_like_count)
{
    upgrade_and_meet_old_bug(1);
    CRASH_WITH(exits_with, es_am_noproc, 4);
    EXPECT(RUNS("1"));
    CRASH(aborts_in_old, 20);
    CRASH_WITH(exits_with, es_am_noproc, 4);
    EXPECT(!is_withdrawn());
    CRASH_WITH(exits_with, es_am_noproc, 1);
    EXPECT(is_withdrawn());
}

BUGS_STORY(a_job_that_crashes_in_the_known_good_version_too_withdraws_the_refusal_that_it_has_asked_for)
{
    upgrade_after_old_bug("2");
    CRASH(aborts_in_new, 3);
    EXPECT(es_release_falls_back());
    EXPECT(SOON(RUNS("1")));
    CRASH(aborts_in_new, 1);
    EXPECT(is_withdrawn());
    EXPECT(!es_release_falls_back());
}

BUGS_STORY(a_rollback_by_command_has_no_control_and_ends_an_earlier_one)
{
    falls_back_in_an_outage();
    EXPECT(UPGRADE("2", .again = true) == ES_OK);
    EXPECT(DO(ROLLBACK) == ES_OK);
    CRASH_WITH(exits_with, es_am_noproc, 20);
    EXPECT(status_has("refused: it was rolled back by command"));
}

BUGS_STORY(the_control_applies_only_the_rule_of_the_fallback)
{
    EXPECT(UPGRADE("2") == ES_OK);
    for (int i = 0; i < 5; i++)
        es_release_count_failure(named("2"), slow);
    EXPECT(SOON(RUNS("1")));
    CRASH(aborts_in_new, 10);
    EXPECT(!is_withdrawn());
    for (int i = 0; i < 5; i++)
        es_release_count_failure(named("1"), slow);
    EXPECT(SOON(is_withdrawn()));
}

static void calls_time_out(int count)
{
    for (int i = 0; i < count; i++)
        EXPECT(es_try_ask(till, ES_TUPLE(add, 1), 1, ES_ANY) == ES_ETIMEOUT);
}

SIMULATED_RELEASE_STORY(timeouts_in_both_versions_withdraw_the_refusal, "")
{
    EXPECT(UPGRADE("2") == ES_OK);
    shop_switches()->is_slow_in = 2;
    calls_time_out(5);
    EXPECT(SOON(ANSWERS(till, edition, 1)));
    shop_switches()->is_slow_in = 1;
    calls_time_out(5);
    EXPECT(SOON(is_withdrawn()));
}

SIMULATED_RELEASE_STORY(an_upgrade_that_fails_in_its_switch_does_not_end_the_control, "")
{
    EXPECT(UPGRADE("2") == ES_OK);
    for (int i = 0; i < 5; i++)
        es_release_count_failure(named("2"), slow);
    EXPECT(SOON(RUNS("1")));
    EXPECT(ANSWERS(till, ES_TUPLE(add, 13), 13)); /* the conversion of that sum obeys the switch */
    shop_switches()->conversion = FAILS;
    EXPECT(UPGRADE("2", .again = true) != ES_OK);
    EXPECT(!is_withdrawn());
    for (int i = 0; i < 5; i++)
        es_release_count_failure(named("1"), slow);
    EXPECT(SOON(is_withdrawn()));
}

/* ---- what the hooks count ---- */

/* Calls the hook as a supervisor of the current version does before it gives up. */
static bool supervisor_must_wait(void)
{
    return esi_release_goes_back(esi_version_current->application);
}

BUGS_STORY(an_old_bug_does_not_excuse_a_child_that_cannot_restart)
{
    upgrade_and_meet_old_bug(1);
    for (int i = 0; i < 3; i++)
        esi_release_restart_failed(esi_version_current->application);
    esi_version_current->scores.failing_supervisor = 0; /* the test is no supervisor that could retry it */
    EXPECT(supervisor_must_wait());
    EXPECT(SOON(status_has("refused: a supervisor would have given up")));
    EXPECT(!is_withdrawn());
}

BUGS_STORY(a_supervisor_waits_for_a_fallback_after_a_failed_restart_but_not_if_that_is_impossible)
{
    EXPECT(UPGRADE("2") == ES_OK);
    EXPECT(!supervisor_must_wait());
    esi_release_restart_failed(esi_version_current->application);
    esi_trial_step(ESI_TRIAL_EVENT_ALARM, ESI_TRIAL_RULE_HANG); /* it does not wake the handler */
    EXPECT(supervisor_must_wait());
    esi_trial_step(ESI_TRIAL_EVENT_FAIL, ESI_TRIAL_RULE_NONE);
    EXPECT(!supervisor_must_wait());
}

BUGS_STORY(no_crash_counts_during_the_steps_of_a_change)
{
    EXPECT(UPGRADE("2") == ES_OK);
    esi_trial_set_lenient(true);
    CRASH(aborts_in_new, 10);
    EXPECT(RUNS("2"));
}

SIMULATED_RELEASE_STORY(nor_does_a_timeout, "")
{
    EXPECT(UPGRADE("2") == ES_OK);
    esi_trial_set_lenient(true);
    shop_switches()->is_slow_in = 2;
    calls_time_out(10);
    EXPECT(esi_trial_state().phase == ESI_TRIAL_ON_TRIAL);
}

/* ---- killed trials ---- */

static int64_t trials_of(const char *version)
{
    return esi_attempts_read(ESI_ATTEMPT_TRIAL, version);
}

BUGS_STORY(a_trial_is_counted_for_its_first_ten_minutes)
{
    EXPECT(UPGRADE("2", .dry_run = true) == ES_OK);
    EXPECT(trials_of("2") == 0);
    EXPECT(UPGRADE("2") == ES_OK);
    es_sleep(595000);
    EXPECT(trials_of("2") == 1);
    es_sleep(10000);
    EXPECT(trials_of("2") == 0);
}

BUGS_STORY(any_orderly_end_of_a_trial_clears_its_count)
{
    EXPECT(UPGRADE("2") == ES_OK);
    EXPECT(UPGRADE("3") == ES_OK);
    EXPECT(trials_of("2") == 0);
    EXPECT(trials_of("3") == 1);
    EXPECT(DO(ROLLBACK) == ES_OK);
    EXPECT(trials_of("3") == 0);
    EXPECT(trials_of("1") == 0);
    EXPECT(UPGRADE("2") == ES_OK);
    EXPECT(DO(PROMOTE) == ES_OK);
    EXPECT(trials_of("2") == 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
