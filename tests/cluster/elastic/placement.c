/* placement.c - proves how many members share shards, who yields, and what that costs the store. */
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
