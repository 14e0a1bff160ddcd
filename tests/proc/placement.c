/* placement.c - proves when a scheduler keeps its processes, and where a sender goes. */
#include "proc/schedule/placement.h"

#include "case.h"
#include "proc/schedule/scheduler.h"

enum { MS = 1000000, ALL = 64 };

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
    esi_placement_rest(&here, now_ns);
    return 0;
}

/* A millisecond passes, with a message to a process that is awake every `gap_ns`. */
static void talk_for_a_millisecond(int gap_ns)
{
    for (int i = 0; i < MS / gap_ns; i++)
        esi_placement_note_here(&receiver, 1);
    esi_placement_judge(&here, now_ns += MS);
}

static void test_processes_that_compute_between_messages_are_shared(void **state)
{
    (void)state;
    talk_for_a_millisecond(2000);
    assert_true(esi_scheduler_has_backlog(&here));
    assert_int_equal(esi_placement_take_offer(&here, ALL), ALL);
    assert_ptr_equal(esi_placement_of_sender(&here), &here);
}

static void test_processes_that_only_talk_are_kept_until_they_compute(void **state)
{
    (void)state;
    talk_for_a_millisecond(100);
    assert_false(esi_scheduler_has_backlog(&here));
    assert_int_equal(esi_placement_take_offer(&here, ALL), 0);
    talk_for_a_millisecond(2000);
    assert_true(esi_scheduler_has_backlog(&here));
}

static void test_a_message_counts_once_where_it_is_sent_and_taken(void **state)
{
    (void)state;
    esi_placement_note_taken(MS / 1500);
    talk_for_a_millisecond(1500);
    assert_true(esi_scheduler_has_backlog(&here));
    esi_placement_note_taken(MS / 1000);
    esi_placement_judge(&here, now_ns += MS);
    assert_false(esi_scheduler_has_backlog(&here));
    esi_placement_judge(&here, now_ns += MS);
    assert_true(esi_scheduler_has_backlog(&here));
}

static void test_signals_count_and_their_sender_does_not_follow_them(void **state)
{
    (void)state;
    esi_placement_note_here(NULL, MS / 1000);
    esi_placement_judge(&here, now_ns += MS);
    assert_false(esi_scheduler_has_backlog(&here));
    assert_ptr_equal(esi_placement_of_sender(&here), &here);
}

static void test_one_process_is_offered_every_20_ms(void **state)
{
    int taken = 0;
    (void)state;
    for (int ms = 0; ms <= 100; ms++) {
        talk_for_a_millisecond(100);
        while (esi_scheduler_has_backlog(&here))
            taken += esi_placement_take_offer(&here, ALL);
    }
    assert_int_equal(taken, 5);
}

/* This scheduler steals from the other one, which is in `state` and then has no more work, or has. */
static void take_from_there(enum esi_placement_state state, bool was_all)
{
    atomic_store(&there.placement.state, state);
    esi_placement_stole(&here, &there, 1, now_ns);
    atomic_store(&there.is_idle, was_all);
}

/* Talks until this scheduler makes an offer, and takes that. */
static int milliseconds_to_offer(void)
{
    int time_ms = 0;
    do
        talk_for_a_millisecond(100);
    while (++time_ms < 1000 && !esi_placement_take_offer(&here, ALL));
    return time_ms;
}

static void test_a_group_that_has_moved_as_a_whole_stays_for_half_a_second(void **state)
{
    (void)state;
    take_from_there(ESI_PLACEMENT_KEEPS, false);
    assert_int_equal(milliseconds_to_offer(), 21);
    take_from_there(ESI_PLACEMENT_KEEPS, true);
    assert_int_equal(milliseconds_to_offer(), 521);
    assert_int_equal(milliseconds_to_offer(), 20);
    take_from_there(ESI_PLACEMENT_SHARES, true); /* no offer */
    assert_int_equal(milliseconds_to_offer(), 20);
    take_from_there(ESI_PLACEMENT_KEEPS, true);
    talk_for_a_millisecond(2000); /* it computes */
    assert_int_equal(milliseconds_to_offer(), 21);
}

static void test_no_process_is_kept_behind_a_holder_that_does_not_come_back(void **state)
{
    (void)state;
    talk_for_a_millisecond(100);
    atomic_store(&here.is_starving, 1);
    assert_true(esi_scheduler_has_backlog(&here));
    assert_int_equal(esi_placement_take_offer(&here, ALL), ALL);
    here.picks++; /* it is back, before the watchdog's next tick */
    assert_false(esi_scheduler_has_backlog(&here));
    assert_int_equal(esi_placement_take_offer(&here, ALL), 0);
}

/* Another scheduler would try to steal, and never sleep, until the kernel runs that holder again. */
static void test_a_queue_that_stays_locked_by_its_holder_is_no_backlog(void **state)
{
    (void)state;
    esi_spin_lock(&here.runq.lock);
    assert_true(esi_scheduler_has_backlog(&here));
    atomic_store(&here.is_starving, 1);
    assert_false(esi_scheduler_has_backlog(&here));
    esi_spin_unlock(&here.runq.lock);
    assert_true(esi_scheduler_has_backlog(&here));
}

static void test_a_scheduler_that_has_slept_keeps_nothing(void **state)
{
    (void)state;
    talk_for_a_millisecond(100);
    esi_placement_rest(&here, now_ns);
    assert_true(esi_scheduler_has_backlog(&here));
}

/* Another scheduler steals `count` processes, eight at a time. Each gives it work for `work_ns`. */
static void steal(int count, uint64_t work_ns)
{
    for (int i = 0; i < count; i += 8) {
        esi_placement_stole(&there, &here, 8, now_ns);
        esi_placement_ran_out(&there, now_ns + 8 * work_ns);
    }
}

/* A millisecond passes in turns of `turn_ns`, without a message to a process that is awake. */
static bool shares_after_turns_of(uint32_t turn_ns)
{
    here.picks += MS / turn_ns;
    esi_placement_judge(&here, now_ns += MS);
    return esi_scheduler_has_backlog(&here);
}

static void test_processes_that_give_a_thief_little_work_are_kept_for_20_ms(void **state)
{
    (void)state;
    steal(320, 2000);
    assert_true(shares_after_turns_of(500));
    steal(24, 1000);
    assert_true(shares_after_turns_of(500));
    steal(8, 1000);
    for (int ms = 1; ms <= 20; ms++)
        assert_false(shares_after_turns_of(500));
    assert_true(shares_after_turns_of(500));
}

static void test_processes_that_begin_to_compute_are_shared_whatever_a_thief_has_found(void **state)
{
    (void)state;
    steal(32, 1000);
    assert_false(shares_after_turns_of(10000));
    assert_true(shares_after_turns_of(20000));
}

static void test_a_sender_that_only_talks_follows_its_receiver(void **state)
{
    (void)state;
    talk_for_a_millisecond(100);
    assert_ptr_equal(esi_placement_of_sender(&here), &there);
    assert_ptr_equal(esi_placement_of_sender(&here), &here); /* the next one has sent nothing */
    talk_for_a_millisecond(100);
    atomic_store(&worker_there.holds, NULL); /* the receiver has lost its scheduler */
    assert_ptr_equal(esi_placement_of_sender(&here), &here);
}

static void test_a_sender_does_not_follow_to_a_holder_that_does_not_come_back(void **state)
{
    (void)state;
    talk_for_a_millisecond(100);
    atomic_store(&there.is_starving, 1);
    assert_ptr_equal(esi_placement_of_sender(&here), &here);
}

static void test_a_follower_is_not_stolen_back_until_its_new_scheduler_judges(void **state)
{
    (void)state;
    talk_for_a_millisecond(100);
    assert_true(esi_scheduler_has_backlog(&there));
    assert_ptr_equal(esi_placement_of_sender(&here), &there);
    assert_false(esi_scheduler_has_backlog(&there));
    esi_placement_judge(&there, now_ns += MS);
    assert_true(esi_scheduler_has_backlog(&there));
}

static void test_the_thief_of_an_offer_keeps_what_follows(void **state)
{
    (void)state;
    esi_placement_stole(&there, &here, 2, now_ns);
    assert_true(esi_scheduler_has_backlog(&there));
    talk_for_a_millisecond(100);
    esi_placement_stole(&there, &here, 1, now_ns);
    assert_false(esi_scheduler_has_backlog(&there));
}

static void test_a_node_that_spreads_keeps_nothing(void **state)
{
    (void)state;
    esi_node.spreads = true;
    talk_for_a_millisecond(100);
    esi_node.spreads = false;
    assert_true(esi_scheduler_has_backlog(&here));
}

static void test_no_more_schedulers_are_woken_than_there_are_cores(void **state)
{
    (void)state;
    esi_node.surplus_count = 62; /* 64 schedulers on two cores */
    esi_node.idle_count = 63;
    assert_true(esi_rouse_is_useful());
    esi_node.idle_count = 62;
    assert_false(esi_rouse_is_useful());
    esi_node.surplus_count = 0;
    esi_node.idle_count = 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_processes_that_compute_between_messages_are_shared, set_up),
        cmocka_unit_test_setup(test_processes_that_only_talk_are_kept_until_they_compute, set_up),
        cmocka_unit_test_setup(test_one_process_is_offered_every_20_ms, set_up),
        cmocka_unit_test_setup(test_a_group_that_has_moved_as_a_whole_stays_for_half_a_second, set_up),
        cmocka_unit_test_setup(test_no_process_is_kept_behind_a_holder_that_does_not_come_back, set_up),
        cmocka_unit_test_setup(test_a_queue_that_stays_locked_by_its_holder_is_no_backlog, set_up),
        cmocka_unit_test_setup(test_a_scheduler_that_has_slept_keeps_nothing, set_up),
        cmocka_unit_test_setup(test_processes_that_give_a_thief_little_work_are_kept_for_20_ms, set_up),
        cmocka_unit_test_setup(test_processes_that_begin_to_compute_are_shared_whatever_a_thief_has_found,
                               set_up),
        cmocka_unit_test_setup(test_a_sender_that_only_talks_follows_its_receiver, set_up),
        cmocka_unit_test_setup(test_a_message_counts_once_where_it_is_sent_and_taken, set_up),
        cmocka_unit_test_setup(test_signals_count_and_their_sender_does_not_follow_them, set_up),
        cmocka_unit_test_setup(test_a_sender_does_not_follow_to_a_holder_that_does_not_come_back, set_up),
        cmocka_unit_test_setup(test_a_follower_is_not_stolen_back_until_its_new_scheduler_judges, set_up),
        cmocka_unit_test_setup(test_the_thief_of_an_offer_keeps_what_follows, set_up),
        cmocka_unit_test_setup(test_no_more_schedulers_are_woken_than_there_are_cores, set_up),
        cmocka_unit_test_setup(test_a_node_that_spreads_keeps_nothing, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
