/* placement.c - proves how many members share shards, who yields, and what that costs the store. */
#include <sys/param.h>
#include "rounds.h"
#include "world.h"

enum { A, B, C };

static void assert_counts(int a, int b, int c)
{
    assert_int_equal(open_count(A), a);
    assert_int_equal(open_count(B), b);
    assert_int_equal(open_count(C), c);
}

TEST(test_the_oldest_members_get_the_remainder)
{
    world_form(3, 8);
    assert_counts(3, 3, 2);
}

TEST(test_a_member_gives_up_four_shards_at_a_time)
{
    world_form(1, 64);
    node_start(B);
    for (int i = 0; i < LEASE_MS / STEP_MS; i++) {
        world_step();
        assert_in_range(open_count(A) + open_count(B), 60, 64);
    }
    assert_true(is_balanced());
}

/* The long run has 100 members. The time grows with the square of their number. */
TEST(test_many_members_balance_in_four_leases_and_then_cost_little)
{
    enum { BEATS = 48 };
    const int count = rounds(100) == 100 ? 100 : 30;
    world_begin(SHARDS_MAX, 1);
    for (int index = 0; index < count; index++)
        node_start(index);
    pass_ms(4 * (int64_t)LEASE_MS);
    for (int index = 0; index < count; index++)
        assert_in_range(open_count(index), SHARDS_MAX / count, SHARDS_MAX / count + 1);
    assert_true(is_balanced());
    world.load_count = world.commit_count = 0;
    pass_ms((int64_t)BEATS * BEAT_MS);
    assert_in_range(world.commit_count, 1, count * BEATS);
    assert_in_range(world.load_count, 1, count * BEATS * 11 / 10);
}

/* Returns the statuses that one departure adds to those of the renewals, for each pair of members. */
static double departure_cost(int count)
{
    world_form(count, 64);
    world.status_count = 0;
    member_of(A)->intent.must_leave = true;
    pass_ms(LEASE_MS);
    assert_true(is_balanced());
    const int64_t with_departure = world.status_count;
    world.status_count = 0;
    pass_ms(LEASE_MS);
    const int64_t added = with_departure - world.status_count;
    print_message("one of %d members has left: %lld statuses\n", count, (long long)added);
    return (double)added / (count * (count - 1));
}

TEST(test_the_statuses_for_a_departure_grow_at_most_with_the_square_of_the_members)
{
    const double small = departure_cost(8);
    assert_true(departure_cost(32) <= small);
}

TEST(test_a_node_beyond_the_last_seat_waits_for_a_seat_of_the_dead)
{
    world_begin(4, 1);
    for (int index = 0; index < ESI_SEATS; index++) {
        node_start(index);
        node_set_isolated(index, true);
        while (member_of(index)->phase != ESI_MEMBER_SEATED)
            world_step();
        world.nodes[index].runs = false;
    }
    node_start(ESI_SEATS);
    pass_ms(LEASE_MS);
    assert_int_equal(member_of(ESI_SEATS)->phase, ESI_MEMBER_OUTSIDE);
    pass_ms(2 * (int64_t)LEASE_MS);
    assert_int_equal(open_count(ESI_SEATS), 4);
}

TEST(test_of_two_members_with_a_cut_link_the_younger_yields_until_it_is_repaired)
{
    world_form(3, 6);
    link_set_cut(A, C, true);
    pass_ms(3 * (int64_t)LEASE_MS);
    assert_counts(3, 3, 0);
    link_set_cut(A, C, false);
    pass_ms(LEASE_MS);
    assert_counts(2, 2, 2);
}

TEST(test_the_oldest_member_yields_if_it_alone_is_cut_off_and_no_other_does)
{
    world_form(3, 6);
    node_set_isolated(A, true);
    for (int i = 0; i < 3 * LEASE_MS / STEP_MS; i++) {
        world_step();
        assert_true(member_of(B)->is_eligible);
        assert_true(member_of(C)->is_eligible);
    }
    assert_counts(0, 3, 3);
}

/* No member but `yielder` is outranked at any time, and that one is in the end. */
static void assert_only_one_yields(int yielder, int64_t time_ms)
{
    pass_ms(0);
    for (int64_t passed_ms = 0; passed_ms < time_ms; passed_ms += STEP_MS) {
        world_step();
        for (int index = A; index <= C; index++)
            if (index != yielder)
                assert_false(member_of(index)->is_outranked);
    }
    assert_true(member_of(yielder)->is_outranked);
    assert_int_equal(open_count(yielder), 0);
    assert_true(is_balanced());
}

/* Each direction, at each phase of the beat, and with a longer lease on either side. */
TEST(test_only_the_younger_yields_if_statuses_are_lost_in_one_direction)
{
    enum { LONG_MS = 5 * LEASE_MS, PHASES = 4 };
    const int64_t leases_ms[][2] = {{LEASE_MS, LEASE_MS}, {LONG_MS, LEASE_MS}, {LEASE_MS, LONG_MS}};
    for (size_t i = 0; i < sizeof leases_ms / sizeof *leases_ms; i++) {
        const int64_t longest_ms = MAX(leases_ms[i][0], leases_ms[i][1]);
        for (int round = 0; round < 2 * PHASES; round++) {
            world_begin(6, 1);
            for (int index = A; index <= C; index++) {
                node_start_with(index, index == B ? LEASE_MS : leases_ms[i][index == C]);
                pass_ms(BEAT_MS / 5);
            }
            pass_ms(2 * longest_ms + longest_ms / ESI_BEATS * (round / 2) / PHASES);
            assert_counts(2, 2, 2);
            world.is_cut[A][C] = round % 2 == 0;
            world.is_cut[C][A] = round % 2 == 1;
            assert_only_one_yields(C, 3 * longest_ms);
            link_set_cut(A, C, false);
            pass_ms(longest_ms);
            assert_counts(2, 2, 2);
        }
    }
}

TEST(test_no_member_yields_if_statuses_are_lost_in_one_direction_for_less_than_a_lease)
{
    world_form(3, 6);
    for (int round = 0; round < 10; round++) {
        for (int i = 0; i < LEASE_MS / STEP_MS; i++) {
            world.is_cut[C][A] = i * STEP_MS < LEASE_MS - BEAT_MS / 2;
            world_step();
            assert_counts(2, 2, 2);
        }
        pass_ms(BEAT_MS + round * BEAT_MS / 10);
    }
}

/* No member yields to the oldest one here. It must not stay ready while it cannot reach a holder. */
TEST(test_a_drained_member_is_outranked_by_each_holder_that_it_cannot_reach)
{
    world_form(3, 6);
    member_of(A)->intent.is_drained = true;
    link_set_cut(A, C, true);
    assert_only_one_yields(A, 3 * (int64_t)LEASE_MS);
    link_set_cut(A, C, false);
    pass_ms(LEASE_MS);
    assert_false(member_of(A)->is_outranked);
}

TEST(test_a_member_without_writers_is_outranked_by_each_holder_that_it_cannot_reach)
{
    world_form(3, 6);
    member_of(A)->intent.is_impaired = true;
    pass_ms(5000);
    link_set_cut(A, C, true);
    assert_only_one_yields(A, 3 * (int64_t)LEASE_MS);
}

TEST(test_a_member_has_its_rank_again_when_its_drain_ends)
{
    world_form(3, 6);
    member_of(A)->intent.is_drained = true;
    link_set_cut(A, C, true);
    pass_ms(3 * (int64_t)LEASE_MS);
    member_of(A)->intent.is_drained = false;
    pass_ms(3 * (int64_t)LEASE_MS);
    assert_counts(3, 3, 0);
}

TEST(test_a_drained_member_is_not_outranked_by_one_that_has_died)
{
    world_form(3, 6);
    member_of(A)->intent.is_drained = true;
    pass_ms(LEASE_MS);
    world.nodes[C].runs = false;
    for (int i = 0; i < 3 * LEASE_MS / STEP_MS; i++) {
        world_step();
        assert_false(member_of(A)->is_outranked);
    }
    assert_counts(0, 6, 0);
}

TEST(test_no_member_yields_to_one_that_has_died)
{
    world_form(3, 6);
    world.nodes[A].runs = false;
    for (int i = 0; i < 2 * LEASE_MS / STEP_MS; i++) {
        world_step();
        assert_false(member_of(B)->is_outranked);
        assert_false(member_of(C)->is_outranked);
    }
    assert_counts(0, 3, 3);
}

TEST(test_a_joiner_that_hears_no_member_takes_no_shard)
{
    world_form(2, 6);
    node_set_isolated(C, true);
    node_start(C);
    for (int i = 0; i < 4 * LEASE_MS / STEP_MS; i++) {
        world_step();
        assert_counts(3, 3, 0);
    }
}

/* ---- joiners ---- */

enum { STRANGER = 3, STRANGERS_END = 6, SURVEY_MS = 12 * LEASE_MS };

/* They hear only each other. */
static void strangers_start(void)
{
    for (int index = STRANGER; index < STRANGERS_END; index++) {
        for (int old = A; old <= C; old++)
            link_set_cut(index, old, true);
        node_start(index);
    }
}

static void pass_ms_without_strangers(int64_t time_ms)
{
    pass_ms(0);
    for (int64_t passed_ms = 0; passed_ms < time_ms; passed_ms += STEP_MS) {
        world_step();
        for (int index = STRANGER; index < STRANGERS_END; index++)
            assert_false(member_of(index)->is_admitted);
    }
}

TEST(test_three_strangers_do_not_take_over_from_two_members_until_those_have_died)
{
    world_form(2, 6);
    strangers_start();
    pass_ms_without_strangers(SURVEY_MS + 3 * (int64_t)LEASE_MS);
    assert_counts(3, 3, 0);
    world.nodes[A].runs = world.nodes[B].runs = false;
    pass_ms(9 * LEASE_MS / 4);
    assert_true(is_balanced());
}

/* The map has no trace of the successor until the strangers have seen the old member leave. */
TEST(test_strangers_do_not_take_over_when_the_member_that_they_know_is_replaced)
{
    world_form(1, 1);
    strangers_start();
    pass_ms_without_strangers(LEASE_MS);
    node_start(B);
    pass_ms_without_strangers(BEAT_MS);
    member_of(A)->intent.must_leave = true;
    pass_ms_without_strangers(2 * (int64_t)LEASE_MS);
    assert_counts(0, 1, 0);
}

TEST(test_a_stranger_that_is_prepared_late_yields_to_a_member_that_has_come_meanwhile)
{
    world_begin(6, 1);
    strangers_start();
    for (int index = STRANGER; index < STRANGERS_END; index++)
        member_of(index)->intent.is_prepared = false;
    pass_ms(LEASE_MS);
    node_start(A);
    pass_ms(2 * (int64_t)BEAT_MS);
    for (int index = STRANGER; index < STRANGERS_END; index++)
        member_of(index)->intent.is_prepared = true;
    pass_ms_without_strangers(3 * (int64_t)LEASE_MS);
    assert_counts(6, 0, 0);
}

TEST(test_members_that_all_restart_after_a_kill_serve_again)
{
    world_form(3, 6);
    for (int index = A; index <= C; index++)
        node_start(index);
    pass_ms(9 * LEASE_MS / 4);
    assert_counts(2, 2, 2);
}

TEST(test_a_joiner_whose_application_starts_takes_shards_only_if_no_other_can)
{
    world_form(1, 6);
    node_start(B);
    member_of(B)->intent.is_starting = true;
    pass_ms(LEASE_MS);
    assert_counts(6, 0, 0);
    member_of(A)->intent.must_leave = true;
    pass_ms(BEAT_MS);
    assert_counts(0, 6, 0);
    node_start(C);
    pass_ms(LEASE_MS);
    assert_counts(0, 3, 3);
}

/* ---- a stop after a restart of the store ---- */

/* The member has not noticed the restart yet. */
static void member_stop_after_restart(int index, int64_t limit_ms)
{
    world.servers[0].timeline++;
    member_of(index)->intent.must_leave = true;
    member_of(index)->intent.stay_until_ns = world.now_ns + limit_ms * ESI_NS_PER_MS;
}

TEST(test_a_member_that_stops_keeps_its_shards_until_they_can_be_claimed)
{
    world_form(3, 6);
    member_stop_after_restart(A, 10 * (int64_t)LEASE_MS);
    pass_ms(3 * LEASE_MS / 2);
    assert_counts(2, 2, 2);
    pass_ms(BEAT_MS);
    assert_counts(0, 3, 3);
    assert_int_equal(member_of(A)->phase, ESI_MEMBER_OUTSIDE);
}

TEST(test_a_member_that_stops_keeps_its_shards_no_longer_than_its_limit)
{
    world_form(3, 6);
    member_stop_after_restart(A, BEAT_MS + STEP_MS);
    pass_ms(BEAT_MS);
    assert_counts(2, 2, 2);
    world_step();
    assert_counts(0, 2, 2);
}

TEST(test_members_that_all_stop_do_not_wait_for_each_other)
{
    world_form(3, 6);
    for (int index = A; index <= C; index++)
        member_stop_after_restart(index, 10 * (int64_t)LEASE_MS);
    pass_ms(BEAT_MS);
    assert_counts(0, 0, 0);
}

TEST(test_a_member_that_stops_does_not_wait_for_its_next_beat)
{
    world_form(3, 6);
    while (world.nodes[A].rules.renew_ns - world.now_ns < BEAT_MS / 2 * ESI_NS_PER_MS)
        world_step();
    member_of(A)->intent.must_leave = true;
    member_of(A)->intent.stay_until_ns = INT64_MAX;
    pass_ms(BEAT_MS / 5);
    assert_counts(0, 3, 3);
}

/* ---- other causes to give up shards ---- */

TEST(test_a_member_without_writers_yields_only_to_one_that_has_them)
{
    world_form(2, 6);
    member_of(A)->intent.is_impaired = member_of(B)->intent.is_impaired = true;
    pass_ms(5000);
    assert_counts(3, 3, 0);
    member_of(B)->intent.is_impaired = false;
    pass_ms(BEAT_MS);
    assert_counts(0, 6, 0);
}

TEST(test_only_the_oldest_undoes_its_drain_when_all_are_drained)
{
    world_form(3, 6);
    for (int index = A; index <= C; index++)
        member_of(index)->intent.is_drained = true;
    pass_ms(2 * (int64_t)LEASE_MS);
    for (int index = A; index <= C; index++)
        assert_int_equal(esi_placement_must_undo_drain(member_of(index), world.now_ns), index == A);
}

TEST(test_members_with_different_leases_share_the_shards)
{
    world_form(2, 6);
    node_start_with(C, 5 * (int64_t)LEASE_MS);
    pass_ms(20 * (int64_t)LEASE_MS);
    assert_counts(2, 2, 2);
    assert_int_equal(member_of(A)->eviction_count, 0);
}
