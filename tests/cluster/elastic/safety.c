/* safety.c - puts each mistake of models/members.pml to the rules themselves. world.h checks that no shard
 * runs twice. */
#include "rounds.h"
#include "world.h"

enum { A, B, C, WAIT_MS = LEASE_MS * 3 / 2, SETTLE_MS = 4 * LEASE_MS };

static void drain(int index, bool is_drained)
{
    member_of(index)->intent.is_drained = is_drained;
    pass_ms(BEAT_MS / 2);
}

/* The standby still names A as the owner, and B has the shard. */
static void begin_with_lagging_standby(void)
{
    world_form(2, 1);
    standby_catch_up();
    drain(A, true);
    assert_int_equal(open_count(B), 1);
    member_of(A)->is_singleton = member_of(B)->is_singleton = true;
    drain(A, false);
    link_set_cut(A, B, true);
    standby_promote();
}

TEST(test_a_new_server_gives_no_shard_before_the_old_leases_have_ended)
{
    begin_with_lagging_standby();
    world.servers[0].is_down = true;
    world.nodes[B].is_paused = true;
    pass_ms(WAIT_MS);
    assert_int_equal(open_count(A), 0);
    pass_ms(LEASE_MS);
    assert_int_equal(open_count(A), 1);
}

TEST(test_the_wait_for_a_new_server_is_that_of_the_longest_lease)
{
    world_form(1, 1);
    node_start_with(B, 4 * (int64_t)LEASE_MS);
    pass_ms(LEASE_MS);
    standby_catch_up();
    drain(A, true);
    assert_int_equal(open_count(B), 1);
    world.nodes[B].is_paused = world.servers[0].is_down = true;
    standby_promote();
    drain(A, false);
    pass_ms(4 * (int64_t)WAIT_MS - BEAT_MS);
    assert_int_equal(open_count(A), 0);
    pass_ms(LEASE_MS);
    assert_int_equal(open_count(A), 1);
}

/* The standby lacks the seat of B, and restarts during the wait. */
TEST(test_a_second_new_server_does_not_shorten_the_wait_for_the_longest_lease)
{
    world_form(1, 1);
    standby_catch_up();
    node_start_with(B, 4 * (int64_t)LEASE_MS);
    pass_ms(LEASE_MS);
    drain(A, true);
    assert_int_equal(open_count(B), 1);
    world.nodes[B].is_paused = world.servers[0].is_down = true;
    standby_promote();
    drain(A, false);
    pass_ms(BEAT_MS);
    assert_int_equal(member_of(A)->timeline, 2);
    world.servers[1].timeline = 3;
    pass_ms(4 * (int64_t)WAIT_MS - BEAT_MS);
    assert_int_equal(open_count(A), 0);
    pass_ms(LEASE_MS);
    assert_int_equal(open_count(A), 1);

    world.servers[1].timeline = 4; /* that lease no longer counts */
    pass_ms(WAIT_MS + LEASE_MS / 2);
    assert_int_equal(member_of(A)->map.timeline, 4);
}

/* As docs/clusters/services.md changes the number of shards. The row's fence and the seats remain. */
TEST(test_a_deleted_map_is_replaced_by_one_with_another_number_of_shards)
{
    world_form(2, 4);
    const int64_t latest = member_of(A)->latest;
    struct stored_row *row = &world.servers[0].rows[ESI_MAP_ROW];
    *row = (struct stored_row){.fence = row->fence};
    world.shard_count = 6;
    node_start(A);
    node_start(B);
    pass_ms(SETTLE_MS);
    assert_int_equal(open_count(A), 3);
    assert_int_equal(open_count(B), 3);
    assert_true(member_of(A)->map.last > latest);
}

TEST(test_a_shard_that_the_new_server_gives_to_another_is_killed_although_the_seat_is_renewed)
{
    begin_with_lagging_standby();
    world.nodes[B].stop_ms = 10 * (int64_t)SETTLE_MS;
    world.servers[0].is_down = true;
    pass_ms(LEASE_MS / 2);
    assert_true(esi_view_has_lease(member_of(B), world.now_ns));
    assert_false(node_runs_shard(B, 0));
    pass_ms(SETTLE_MS);
    assert_int_equal(open_count(A), 1);
}

TEST(test_a_former_primary_without_its_standby_grants_nothing)
{
    begin_with_lagging_standby();
    world.servers[0].lacks_standby = true;
    world.nodes[B].home = 0;
    pass_ms(SETTLE_MS);
    assert_int_equal(open_count(A), 1);
    assert_int_equal(open_count(B), 0);
}

TEST(test_a_member_on_a_second_primary_stops_when_it_hears_of_the_first)
{
    world_form(2, 4);
    standby_catch_up();
    world.nodes[B].home = 1;
    world.nodes[B].lacks_store = true;
    pass_ms(BEAT_MS);
    world.nodes[B].lacks_store = false;
    pass_ms(2 * (int64_t)SETTLE_MS);
    assert_int_equal(open_count(A), 4);
    assert_int_equal(open_count(B), 0);
    assert_true(world.now_ns < member_of(A)->split_until_ns);
    assert_true(world.now_ns < member_of(B)->split_until_ns);
}

TEST(test_a_quick_restart_of_the_server_stops_nothing_and_is_no_split)
{
    world_form(3, 6);
    const int64_t latest = member_of(A)->latest;
    world.servers[0].timeline = 7;
    pass_ms(SETTLE_MS);
    for (int index = A; index <= C; index++) {
        assert_int_equal(open_count(index), 2);
        assert_int_equal(member_of(index)->latest, latest);
        assert_int_equal(member_of(index)->split_until_ns, 0);
        assert_int_equal(member_of(index)->map.timeline, 7);
    }
}

/* A live upgrade replaces the connection of a program's own store. */
TEST(test_all_rows_are_loaded_after_a_new_timeline_that_came_without_an_error)
{
    world_form(1, 1);
    struct node *node = &world.nodes[A];
    while (node->rules.request.kind != ESI_ASK_LOAD)
        world_step();
    assert_false(esi_set_has(node->rules.request.seats, member_of(A)->self));
    node->connection = NULL;
    world.servers[0].timeline = 7;
    world_step();
    assert_int_equal(node->rules.request.kind, ESI_ASK_LOAD);
    assert_true(esi_set_has(node->rules.request.seats, member_of(A)->self));
    pass_ms(SETTLE_MS);
    assert_int_equal(member_of(A)->lapses, 0);
}

TEST(test_a_late_release_is_void_after_the_next_claim)
{
    world_form(1, 1);
    world.nodes[A].map_fault = SWAP_IS_HELD_BACK;
    member_of(A)->intent.is_drained = true;
    while (!world.nodes[A].held_back_for)
        pass_ms(STEP_MS);
    drain(A, false);
    assert_int_equal(open_count(A), 1);
    assert_int_equal(node_commit_held_back(A), ES_EEXIST);
}

TEST(test_a_map_that_names_the_member_opens_nothing)
{
    world_begin(1, 1);
    node_start(A);
    world.nodes[A].map_fault = SWAP_LOSES_ITS_REPLY;
    pass_ms(SETTLE_MS);
    assert_true(esi_view_owns(member_of(A), 0));
    assert_int_equal(open_count(A), 0);
    world.nodes[A].map_fault = SWAP_WORKS;
    pass_ms(BEAT_MS);
    assert_int_equal(open_count(A), 1);
}

/* The renewal is sent in time, and its reply comes after the pause. */
TEST(test_a_renewal_revives_no_shard_whose_lease_has_ended)
{
    world_form(1, 1);
    struct node *node = &world.nodes[A];
    const int64_t number = node->shards[0].number;
    while (node->rules.request.kind != ESI_ASK_SWAP)
        world_step();
    node->is_paused = true;
    while (node_runs_shard(A, 0))
        world_step();
    node_serve_request(node);
    assert_false(node_runs_shard(A, 0));
    node->is_paused = false;
    pass_ms(BEAT_MS);
    assert_int_equal(open_count(A), 1);
    assert_true(node->shards[0].number > number);
}

TEST(test_an_owner_that_has_joined_since_the_last_load_of_its_seat_is_not_gone)
{
    world_begin(1, 1);
    node_start(A);
    member_of(A)->intent.is_prepared = false;
    pass_ms(SETTLE_MS);
    link_set_cut(A, B, true);
    world.nodes[A].is_paused = true;
    node_start(B);
    pass_ms(BEAT_MS);
    assert_int_equal(open_count(B), 1);
    world.nodes[A].is_paused = false;
    member_of(A)->intent.is_prepared = true;
    pass_ms(BEAT_MS);
    assert_int_equal(open_count(B), 1);
    assert_int_equal(esi_view_owner(member_of(A), 0), member_of(B)->self);
}

TEST(test_an_equal_name_shortens_no_wait)
{
    world_form(1, 1);
    world.nodes[A].is_paused = true;
    node_start(B);
    strcpy(member_of(B)->intent.name, member_of(A)->intent.name);
    pass_ms(WAIT_MS);
    assert_int_equal(open_count(B), 0);
    pass_ms(BEAT_MS);
    assert_int_equal(open_count(B), 1);
    const int64_t id = member_of(A)->id;
    world.nodes[A].is_paused = false;
    pass_ms(BEAT_MS);
    assert_int_not_equal(member_of(A)->id, id);
    assert_int_equal(member_of(A)->phase, ESI_MEMBER_SEATED);
    assert_int_equal(member_of(B)->eviction_count, 1);
}

TEST(test_a_late_eviction_is_void_after_a_renewal)
{
    world_form(2, 2);
    world.nodes[B].is_paused = true;
    world.nodes[A].eviction_fault = SWAP_IS_HELD_BACK;
    while (!world.nodes[A].held_back_for)
        world_step();
    world.nodes[A].is_paused = true;
    world.nodes[B].is_paused = false;
    pass_ms(BEAT_MS);
    assert_int_equal(open_count(B), 1);
    assert_int_equal(node_commit_held_back(A), ES_EEXIST);
}

TEST(test_a_stray_raise_of_a_fence_stops_nothing)
{
    world_form(2, 4);
    for (int row = 0; row < ESI_MEMBER_ROWS; row++)
        world.servers[0].rows[row].fence++;
    pass_ms(SETTLE_MS);
    assert_int_equal(member_of(A)->lapses, 0);
    drain(A, true);
    assert_int_equal(open_count(B), 4);
}

/* ---- all faults at random ---- */

enum { NODE_COUNT = 4, SHARD_COUNT = 5, DISTURBANCES = 60 };

static void server_disturb(void)
{
    if (world.nodes[0].home == 1) {
        world.servers[1].timeline += 2;
    } else if (!world.servers[1].timeline || draw(2)) {
        standby_catch_up();
    } else {
        world.servers[0].is_down = world.lacks_timelines || draw(2);
        world.servers[0].lacks_standby = true;
        standby_promote();
    }
}

static void node_disturb(int index)
{
    struct node *node = &world.nodes[index];
    struct esi_member_intent *intent = &member_of(index)->intent;
    bool *const switches[] = {&node->is_paused, &node->lacks_store, &intent->is_drained, &intent->must_leave,
                              &world.is_cut[index][draw(NODE_COUNT)]};
    for (size_t i = 0; i < sizeof switches / sizeof *switches; i++)
        *switches[i] = draw(6) == 0;
    node->map_fault = draw(2) ? SWAP_WORKS : (enum swap_fault)draw(3);
    node->eviction_fault = (enum swap_fault)draw(3);
    node->stop_ms = draw(2) ? 0 : draw(SETTLE_MS);
    if (node->held_back_for && draw(2))
        node_commit_held_back(index);
    if (draw(10) == 0)
        node_start(index);
}

static void node_repair(int index)
{
    struct node *node = &world.nodes[index];
    node->is_paused = node->lacks_store = false;
    node->map_fault = node->eviction_fault = SWAP_WORKS;
    node->stop_ms = 0;
    member_of(index)->intent.is_drained = member_of(index)->intent.must_leave = false;
    node_set_isolated(index, false);
}

TEST(test_no_shard_runs_twice_and_all_are_balanced_after_any_faults)
{
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or((uint64_t)rounds(6000)); seed++) {
        world_begin(SHARD_COUNT, seed);
        world.lacks_timelines = seed % 4 == 0;
        for (int index = 0; index < NODE_COUNT; index++)
            node_start(index);
        for (int i = 0; i < DISTURBANCES; i++) {
            pass_ms(draw(2) ? draw(BEAT_MS / 5) : draw(LEASE_MS));
            if (draw(10) == 0)
                server_disturb();
            else
                node_disturb((int)draw(NODE_COUNT));
        }
        for (int index = 0; index < NODE_COUNT; index++)
            node_repair(index);
        pass_ms(SETTLE_MS);
        for (int index = 0; index < NODE_COUNT; index++)
            if (!is_balanced() || !member_of(index)->is_eligible)
                fail_msg("seed %llu: node %d has %d shards", (unsigned long long)seed, index,
                         open_count(index));
    }
}
