/* placement.c - proves when a scheduler keeps its processes, and where a sender goes. */
#include "proc/schedule/placement.h"

#include "case.h"
#include "proc/schedule/scheduler.h"

/* The time of a reduction in processes that talk, that compute a little, and that compute. */
enum { MS = 1000000, TALK_NS = 10, BETWEEN_NS = 60, COMPUTE_NS = 1000 };

static struct esi_scheduler here, there;
static struct esi_worker worker_here = {.scheduler = &here}, worker_there;
static struct esi_process receiver;
static uint64_t now_ns;

static int set_up(void **state)
{
    (void)state;
    here = (struct esi_scheduler){.runq.length = 5};
    there = (struct esi_scheduler){.runq.length = 5};
    esi_spin_init(&here.runq.lock);
    esi_spin_init(&there.runq.lock);
    esi_worker_become(&worker_here);
    atomic_store(&worker_there.holds, &there);
    receiver.last_worker = &worker_there;
    esi_placement_init(&here, now_ns);
    esi_placement_init(&there, now_ns);
    esi_node.idle_count = esi_node.surplus_count = 0;
    esi_node.decisions = ESI_WARM_DECISIONS;
    return 0;
}

/* Returns whether the scheduler shares afterwards. */
static bool run_for_a_millisecond(uint32_t reduction_ns)
{
    esi_placement_note_receiver(&receiver);
    here.placement.reductions += MS / reduction_ns;
    esi_placement_update(&here, now_ns += MS);
    return esi_placement_state(&here) == ESI_PLACEMENT_SHARES;
}

static bool steal(void)
{
    const bool may_steal = esi_placement_may_steal(&there, &here, now_ns);
    if (may_steal)
        esi_placement_stole(&there, &here, now_ns);
    return may_steal;
}

static bool wake_and_steal(void)
{
    esi_placement_was_idle(&there, now_ns, now_ns);
    return steal();
}

/* Talks until the scheduler makes an offer, and takes that. */
static int milliseconds_to_offer(void)
{
    int time_ms = 0;
    do
        run_for_a_millisecond(TALK_NS);
    while (++time_ms < 1000 && !wake_and_steal());
    return time_ms;
}

FIXTURE(set_up, NULL)

TEST(test_processes_that_compute_between_messages_are_shared)
{
    assert_true(run_for_a_millisecond(COMPUTE_NS));
    assert_true(wake_and_steal());
    assert_true(wake_and_steal());
    assert_true(esi_scheduler_has_backlog(&here));
    assert_true(esi_scheduler_has_backlog(&there));
    assert_ptr_equal(esi_placement_of_sender(&here, now_ns), &here);
}

TEST(test_processes_that_only_talk_are_kept_until_they_compute)
{
    milliseconds_to_offer();
    assert_false(esi_scheduler_has_backlog(&here));
    assert_false(esi_scheduler_has_backlog(&there));
    assert_false(wake_and_steal());
    assert_true(run_for_a_millisecond(COMPUTE_NS));
    assert_true(wake_and_steal());
}

/* Runs for at most 20 ms, each with so many picks and turns. */
static bool begins_to_share(uint32_t reduction_ns, uint32_t picks, uint32_t turns)
{
    for (int ms = 0; ms < 20; ms++) {
        here.picks += picks;
        here.placement.turns += turns;
        here.placement.reductions += MS / reduction_ns;
        esi_scheduler_update_placement(&here, now_ns += MS);
        if (esi_placement_state(&here) == ESI_PLACEMENT_SHARES)
            return true;
    }
    return false;
}

static bool run_both_for_a_millisecond(uint32_t reduction_ns)
{
    const bool shares = run_for_a_millisecond(reduction_ns);
    there.placement.reductions += MS / reduction_ns;
    esi_placement_update(&there, now_ns);
    return shares;
}

TEST(test_a_trial_needs_an_idle_core)
{
    assert_false(begins_to_share(BETWEEN_NS, 100, 100));
    esi_node.idle_count = 1;
    assert_true(begins_to_share(BETWEEN_NS, 100, 100));
    assert_true(here.bypasses_next);
}

TEST(test_a_scheduler_that_has_time_to_sleep_begins_no_trial)
{
    esi_node.idle_count = 1;
    for (int ms = 0; ms < 20; ms++) {
        esi_placement_was_idle(&here, now_ns, now_ns + 1000);
        assert_false(run_for_a_millisecond(BETWEEN_NS));
    }
}

TEST(test_processes_that_talk_get_a_trial_only_if_several_chains_wait)
{
    esi_node.idle_count = 1;
    assert_false(begins_to_share(TALK_NS, 5000, 2500));
    assert_false(begins_to_share(TALK_NS, 25, 25));
    assert_false(begins_to_share(2 * BETWEEN_NS, 2500, 2500));
    here.runq.length = 1;
    assert_false(begins_to_share(2 * BETWEEN_NS, 1000, 5));
    assert_false(begins_to_share(TALK_NS, 5000, 25));
    here.runq.length = 5;
    assert_true(begins_to_share(TALK_NS, 5000, 25));
    assert_false(here.bypasses_next);
    assert_int_equal(here.placement.wake_mask + 1, 4); /* turns of 40 us */
}

TEST(test_receivers_of_batches_get_a_trial_if_they_compute_a_little)
{
    enum { LITTLE_NS = 18 }; /* a message and 0.1 us of work */
    esi_node.idle_count = 1;
    assert_true(begins_to_share(LITTLE_NS, 150, 150));
}

TEST(test_a_trial_counts_the_work_of_all_schedulers)
{
    esi_node.idle_count = 1;
    assert_true(begins_to_share(TALK_NS, 5000, 25));
    esi_placement_was_idle(&there, there.placement.since_ns, now_ns);
    assert_true(steal());
    for (int ms = 0; ms < 10; ms++)
        assert_true(run_both_for_a_millisecond(TALK_NS * 3 / 2));
    run_both_for_a_millisecond(TALK_NS * 10);
    run_both_for_a_millisecond(TALK_NS * 10);
    assert_false(run_both_for_a_millisecond(TALK_NS * 10));
    assert_int_not_equal(esi_placement_state(&there), ESI_PLACEMENT_SHARES);
}

TEST(test_a_sender_that_only_fills_a_mailbox_on_another_core_does_no_work)
{
    esi_node.idle_count = 1;
    assert_true(begins_to_share(BETWEEN_NS, 100, 100));
    esi_placement_note_receiver(&receiver);
    assert_ptr_equal(esi_placement_of_sender(&here, now_ns), &here);
    assert_false(run_for_a_millisecond(3 * TALK_NS)); /* its cache lines move */
}

TEST(test_a_penalty_shortens_the_turn_and_is_no_work)
{
    static struct esi_process sender = {.budget = ESI_BUDGET};
    esi_node.idle_count = 1;
    assert_true(begins_to_share(BETWEEN_NS, 100, 100));
    esi_placement_charge_penalty(&sender, MS / TALK_NS);
    assert_true(sender.budget <= 0);
    assert_false(run_for_a_millisecond(TALK_NS));
}

TEST(test_long_reductions_now_and_then_begin_no_trial)
{
    esi_node.idle_count = 1;
    for (int ms = 0; ms < 20; ms++)
        assert_false(run_for_a_millisecond(ms % 4 ? BETWEEN_NS : TALK_NS));
}

TEST(test_a_node_that_has_just_started_keeps_its_next_slots)
{
    esi_node.decisions = 0;
    for (int i = 0; i < ESI_WARM_DECISIONS; i++) {
        assert_false(here.bypasses_next);
        esi_scheduler_update_placement(&here, now_ns += MS);
    }
    assert_true(here.bypasses_next);
}

TEST(test_idle_time_does_not_count_as_work)
{
    now_ns += 100 * (uint64_t)MS;
    esi_placement_was_idle(&here, now_ns - 100 * (uint64_t)MS, now_ns);
    assert_false(run_for_a_millisecond(TALK_NS));
}

TEST(test_the_longer_processes_run_the_fewer_are_worth_a_wake_up)
{
    const uint32_t run_ns[] = {2000, 10000, 40000, 200000}, lengths[] = {64, 16, 4, 1};
    for (int i = 0; i < 4; i++) {
        here.picks += MS / run_ns[i];
        assert_true(run_for_a_millisecond(run_ns[i]));
        assert_int_equal(here.placement.wake_mask + 1, lengths[i]);
    }
}

TEST(test_the_pause_between_offers_doubles_up_to_half_a_second)
{
    const int expected[] = {1, 1, 3, 7, 15, 31, 63, 127, 255, 511, 512, 512};
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_int_equal(milliseconds_to_offer(), expected[i]);
    now_ns += 512 * (uint64_t)MS;
    esi_placement_was_idle(&here, now_ns - 512 * (uint64_t)MS, now_ns);
    assert_int_equal(milliseconds_to_offer(), 1);
}

TEST(test_a_thief_that_was_busy_for_a_turn_needs_no_offer)
{
    while (milliseconds_to_offer() < 100) {
    }
    now_ns += MS - 1;
    assert_false(steal());
    now_ns++;
    assert_true(steal());
    now_ns += MS;
    assert_ptr_equal(esi_placement_of_sender(&here, now_ns), &there); /* they are one group after all */
    assert_false(steal());
}

TEST(test_no_process_is_kept_behind_a_holder_that_does_not_come_back)
{
    milliseconds_to_offer();
    atomic_store(&here.is_starving, 1);
    assert_true(esi_scheduler_has_backlog(&here));
    assert_true(wake_and_steal());
    here.picks++; /* it is back, before the watchdog's next tick */
    assert_false(esi_scheduler_has_backlog(&here));
    assert_false(wake_and_steal());
}

/* Another scheduler would try to steal, and never sleep, until the kernel runs that holder again. */
TEST(test_a_queue_that_stays_locked_by_its_holder_is_no_backlog)
{
    esi_spin_lock(&here.runq.lock);
    assert_true(esi_scheduler_has_backlog(&here));
    atomic_store(&here.is_starving, 1);
    assert_false(esi_scheduler_has_backlog(&here));
    esi_spin_unlock(&here.runq.lock);
    assert_true(esi_scheduler_has_backlog(&here));
}

TEST(test_a_sender_that_only_talks_follows_its_receiver)
{
    run_for_a_millisecond(TALK_NS);
    assert_ptr_equal(esi_placement_of_sender(&here, now_ns), &there);
    assert_ptr_equal(esi_placement_of_sender(&here, now_ns), &here); /* the next one has sent nothing */
    run_for_a_millisecond(TALK_NS);
    atomic_store(&worker_there.holds, NULL); /* the receiver has lost its scheduler */
    assert_ptr_equal(esi_placement_of_sender(&here, now_ns), &here);
}

TEST(test_a_sender_does_not_follow_to_a_holder_that_does_not_come_back)
{
    run_for_a_millisecond(TALK_NS);
    atomic_store(&there.is_starving, 1);
    assert_ptr_equal(esi_placement_of_sender(&here, now_ns), &here);
}

TEST(test_a_follower_is_not_stolen_back_until_its_new_scheduler_judges)
{
    run_for_a_millisecond(TALK_NS);
    assert_true(esi_scheduler_has_backlog(&there));
    assert_ptr_equal(esi_placement_of_sender(&here, now_ns), &there);
    assert_false(esi_scheduler_has_backlog(&there));
    esi_placement_update(&there, now_ns += MS);
    assert_true(esi_scheduler_has_backlog(&there));
}

TEST(test_a_node_that_spreads_keeps_nothing)
{
    esi_node.spreads = true;
    const bool shares = run_for_a_millisecond(TALK_NS);
    esi_node.spreads = false;
    assert_true(shares);
}

TEST(test_no_more_schedulers_are_woken_than_there_are_cores)
{
    esi_node.surplus_count = 62; /* 64 schedulers on two cores */
    esi_node.idle_count = 63;
    assert_true(esi_rouse_is_useful());
    esi_node.idle_count = 62;
    assert_false(esi_rouse_is_useful());
}
