/* sharing_trial.c - proves that a node shares for as long as it gets more work done by that. */
#include "proc/schedule/sharing_trial.h"

#include <stdbool.h>
#include "case.h"

enum { MS = 1000000, REDUCTIONS_A_MS = 50000 };

/* In percent of one saturated core that keeps its processes. */
struct load {
    uint64_t busy, work;
};
static const struct load ONE_CORE = {100, 100}, GAIN = {200, 150}, NO_GAIN = {200, 100}, LOSS = {200, 30};

static struct esi_sharing_trial trial;
static struct esi_sharing_sample now;
static enum esi_sharing proposed;

static int set_up(void **state)
{
    (void)state;
    trial = (struct esi_sharing_trial){0};
    proposed = ESI_SHARING_QUEUE;
    return 0;
}

static bool shares(void)
{
    return trial.sharing != ESI_SHARING_NONE;
}

static void run_for_a_millisecond(struct load load)
{
    now.time_ns += MS;
    now.busy_ns += MS * load.busy / 100;
    now.reductions += REDUCTIONS_A_MS * load.work / 100;
    trial = esi_sharing_trial_next(trial, now, proposed);
}

/* Returns the milliseconds until the node begins or ceases to share. */
static int run_until_change(struct load load)
{
    int time_ms = 0;
    for (const bool shared = shares(); shared == shares() && time_ms < 1000; time_ms++)
        run_for_a_millisecond(load);
    return time_ms;
}

/* Returns for how many thousandths of ten seconds a new node shares. */
static int permille_shared(struct load kept, struct load shared)
{
    int shared_ms = 0;
    trial = (struct esi_sharing_trial){0};
    for (int ms = 0; ms < 10000; ms++) {
        shared_ms += shares();
        run_for_a_millisecond(shares() ? shared : kept);
    }
    return shared_ms / 10;
}

FIXTURE(set_up, NULL)

TEST(test_a_node_shares_if_it_gets_more_done)
{
    for (proposed = ESI_SHARING_QUEUE; proposed <= ESI_SHARING_ALL; proposed++) {
        assert_in_range(permille_shared(ONE_CORE, GAIN), 970, 999);
        assert_in_range(permille_shared(ONE_CORE, LOSS), 1, 10);
    }
}

TEST(test_a_small_gain_is_not_worth_a_core)
{
    assert_in_range(permille_shared(ONE_CORE, NO_GAIN), 1, 15);
    assert_in_range(permille_shared(ONE_CORE, (struct load){200, 105}), 1, 20);
    assert_in_range(permille_shared(ONE_CORE, ONE_CORE), 1, 15); /* the thief finds nothing */
}

TEST(test_a_run_that_has_lived_on_its_first_credit_has_failed)
{
    run_until_change(ONE_CORE);
    assert_int_equal(run_until_change((struct load){200, 112}), 16);
    assert_int_equal(trial.pause_ns, 2 * MS);
}

TEST(test_each_further_core_must_add_work)
{
    assert_in_range(permille_shared(ONE_CORE, (struct load){800, 150}), 1, 10);
    assert_in_range(permille_shared(ONE_CORE, (struct load){800, 300}), 970, 999);
    assert_in_range(permille_shared((struct load){700, 700}, (struct load){800, 750}), 970, 999);
}

TEST(test_no_trial_runs_without_saturation_reductions_and_a_proposal)
{
    assert_int_equal(permille_shared((struct load){80, 80}, GAIN), 0);
    assert_int_equal(permille_shared((struct load){100, 0}, GAIN), 0);
    proposed = ESI_SHARING_NONE;
    assert_int_equal(permille_shared(ONE_CORE, GAIN), 0);
}

TEST(test_the_pause_grows_with_each_failure_and_ends_with_a_success)
{
    const int pauses_ms[] = {2, 8, 32, 128, 512, 512}, baseline_ms = 2;
    run_until_change(ONE_CORE);
    for (size_t i = 0; i < sizeof pauses_ms / sizeof *pauses_ms; i++) {
        assert_int_equal(run_until_change(LOSS), 1);
        assert_int_equal(run_until_change(ONE_CORE), pauses_ms[i] + baseline_ms);
    }
    run_until_change(GAIN);
    assert_int_equal(trial.pause_ns, 0);
}

TEST(test_the_baseline_is_renewed_less_and_less_often)
{
    const int lengths_ms[] = {16, 64, 128, 128};
    for (size_t i = 0; i < sizeof lengths_ms / sizeof *lengths_ms; i++) {
        run_until_change(ONE_CORE);
        assert_int_equal(run_until_change(GAIN), lengths_ms[i]);
    }
}

TEST(test_a_run_outlasts_a_short_loss_but_not_a_long_one)
{
    run_until_change(ONE_CORE);
    run_until_change(GAIN);
    run_until_change(ONE_CORE);
    for (int ms = 0; ms < 40; ms++)
        run_for_a_millisecond(GAIN);
    assert_int_equal(run_until_change(LOSS), 5);
}

TEST(test_a_baseline_without_a_second_proposal_is_dropped)
{
    run_for_a_millisecond(ONE_CORE);
    assert_int_equal(trial.phase, ESI_SHARING_MEASURES);
    proposed = ESI_SHARING_NONE;
    for (int ms = 0; ms < 5; ms++)
        run_for_a_millisecond(ONE_CORE);
    assert_int_equal(trial.phase, ESI_SHARING_PAUSES);
}

TEST(test_an_idle_day_ends_a_run_without_a_pause)
{
    run_until_change(ONE_CORE);
    now.time_ns += UINT64_C(86400000) * MS;
    assert_int_equal(run_until_change(GAIN), 1);
    assert_int_equal(trial.pause_ns, 0);
}

TEST(test_a_sample_that_another_scheduler_has_overtaken_changes_nothing)
{
    run_until_change(ONE_CORE);
    now.time_ns--;
    assert_int_equal(esi_sharing_trial_next(trial, now, proposed).credit_ns, trial.credit_ns);
}
