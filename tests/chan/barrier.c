/* barrier.c - proves when a barrier opens, and which reason a block of branches ends with. */
#include "outcome.h"
#include <engset/par.h>

ES_ATOMS(par, barrier_sync, resign, first, second);

static es_barrier barrier;
static int passed; /* how many have come through the barrier */

/* Syncs at each `go`. */
static void obeys(void)
{
    EXPECT(es_barrier_enrol(barrier) == ES_OK);
    for (;;)
        es_receive {
            es_case(go) {
                es_barrier_sync(barrier);
                passed++;
            }
            es_case(resign)
                EXPECT(es_barrier_resign(barrier) == ES_OK);
        }
}

/* Makes a barrier with three members, of which the caller is none. */
static void three_members(es_pid members[3])
{
    passed = 0;
    barrier = es_barrier_new();
    for (int i = 0; i < 3; i++)
        members[i] = es_spawn(obeys);
    let_all_come_to_rest();
    EXPECT(es_barrier_resign(barrier) == ES_OK);
}

static int passed_after(es_pid member, es_atom order)
{
    if (es_atom_equal(order, es_am_kill))
        es_send_exit(member, es_am_kill);
    else
        es_send(member, order);
    let_all_come_to_rest();
    return passed;
}

SIMULATED_STORY(a_barrier_opens_for_the_last_member_each_time, "")
{
    es_pid m[3];
    three_members(m);
    for (int before = 0; before < 9; before += 3)
        EXPECT(passed_after(m[0], go) == before && passed_after(m[1], go) == before &&
               passed_after(m[2], go) == before + 3);
}

SIMULATED_STORY(a_barrier_opens_when_the_last_member_resigns_or_ends, "")
{
    const es_atom orders[] = {resign, es_am_kill};
    for (int i = 0; i < 2; i++) {
        es_pid m[3];
        three_members(m);
        EXPECT(passed_after(m[0], go) == 0 && passed_after(m[1], go) == 0 &&
               passed_after(m[2], orders[i]) == 2);
        EXPECT(passed_after(m[0], go) == 2 && passed_after(m[1], go) == 4);
    }
}

SIMULATED_STORY(a_member_that_is_killed_at_the_barrier_does_not_count_as_arrived, "")
{
    es_pid m[3];
    three_members(m);
    EXPECT(passed_after(m[0], go) == 0 && passed_after(m[0], es_am_kill) == 0);
    EXPECT(passed_after(m[1], go) == 0 && passed_after(m[2], go) == 2);
}

SIMULATED_STORY(a_member_that_resigns_and_ends_leaves_once, "")
{
    es_pid m[3];
    three_members(m);
    EXPECT(passed_after(m[0], resign) == 0 && passed_after(m[0], es_am_kill) == 0);
    EXPECT(passed_after(m[1], go) == 0 && passed_after(m[2], go) == 2);
}

SIMULATED_STORY(a_process_that_has_resigned_may_enrol_again, "")
{
    es_pid m[3];
    three_members(m);
    EXPECT(es_barrier_resign(barrier) == ES_ENOTFOUND && es_barrier_enrol(barrier) == ES_OK);
    for (int i = 0; i < 3; i++)
        EXPECT(passed_after(m[i], go) == 0);
    es_barrier_sync(barrier);
    let_all_come_to_rest();
    EXPECT(passed == 3);
}

static void syncs_after(es_term time_ms)
{
    int64_t ms = 0;
    EXPECT(es_match(time_ms, &ms));
    es_sleep(ms);
    es_barrier_sync(barrier);
    passed++;
}

SIMULATED_STORY(no_branch_passes_before_all_are_started_and_the_starter_counts_again_afterwards, "")
{
    passed = 0;
    barrier = es_barrier_new();
    es_par_barrier(barrier)
    {
        es_branch(syncs_after, 0);
        es_sleep(10);
        EXPECT(passed == 0);
        es_branch(syncs_after, 0);
        es_sleep(10);
    }
    EXPECT(passed == 2);
    es_pid member = es_spawn(obeys);
    EXPECT(passed_after(member, go) == 2);
}

SIMULATED_STORY(the_starter_may_resign_within_the_block, "")
{
    passed = 0;
    barrier = es_barrier_new();
    es_par_barrier(barrier)
    {
        es_branch(syncs_after, 5);
        es_branch(syncs_after, 20);
        EXPECT(es_barrier_resign(barrier) == ES_OK);
        es_sleep(10);
        EXPECT(passed == 0);
    }
    EXPECT(passed == 2 && es_barrier_enrol(barrier) == ES_ECLOSED);
}

static void starts_uninvited(void)
{
    es_par_barrier(barrier) es_branch(returns);
}

static void resigns_and_syncs(void)
{
    EXPECT(es_barrier_enrol(barrier) == ES_OK && es_barrier_resign(barrier) == ES_OK);
    es_barrier_sync(barrier);
}

SIMULATED_STORY(a_process_that_is_not_enrolled_ends_with_the_name_of_its_call, "")
{
    barrier = es_barrier_new();
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, par), starts_uninvited));
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, barrier_sync), resigns_and_syncs));
}

/* ---- reasons ---- */

SIMULATED_STORY(each_reason_but_normal_kills_the_other_branches_and_the_first_one_counts, "")
{
    const es_atom reasons[] = {es_am_shutdown, first};
    es_term reason = es_none();
    for (int i = 0; i < 2; i++) {
        es_try_par(&reason)
        {
            es_branch(traps_and_waits);
            es_branch(exits, reasons[i]);
            let_all_come_to_rest();
            es_branch(exits, second);
            es_branch(traps_and_waits);
        }
        EXPECT(es_is(reason, reasons[i]));
    }
    es_try_par(&reason) es_branch(exits, es_am_normal);
    EXPECT(es_is(reason, es_am_normal) && es_processes(NULL, 0) == 1);
}

static void nests_two_blocks(void)
{
    es_par {
        es_branch(traps_and_waits);
        es_par
            es_branch(returns);
        es_par
            es_branch(traps_and_waits);
    }
}

SIMULATED_STORY(a_starter_that_is_killed_takes_the_branches_of_all_its_blocks_along, "")
{
    es_pid starter = es_spawn(nests_two_blocks);
    let_all_come_to_rest();
    EXPECT(es_processes(NULL, 0) == 4);
    es_send_exit(starter, es_am_kill);
    let_all_come_to_rest();
    EXPECT(es_processes(NULL, 0) == 1);
}

static void starts_too_many(void *unused)
{
    es_term reason = es_none();
    (void)unused;
    es_try_par(&reason)
    {
        for (int i = 0; i < 30; i++)
            es_branch(waits);
    }
    es_exit(es_is(reason, es_am_system_limit) && es_processes(NULL, 0) == 1 ? es_am_normal : es_am_error);
}

CASE(a_branch_that_cannot_be_started_ends_the_block_with_system_limit, 1, "")
{
    assert_int_equal(es_run_simulated(1, starts_too_many, NULL, &(es_options){.process_limit = 20}, NULL), 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
