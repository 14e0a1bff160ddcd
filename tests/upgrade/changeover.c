/* tests/upgrade/changeover.c - processes change over from one version to another: all of them, or none. */
#include "release.h"
#include "upgrade/convert/struct_message.h"
#include "cluster/rpc/export.h"

static es_pid started(es_atom what)
{
    es_pid pid = ES_NO_PID;
    EXPECT(ANSWERS(till, ES_TUPLE(start, what), &pid));
    return pid;
}

static es_pid new_till(int sum)
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_start_child(tills, 0, &pid, NULL) == ES_OK && ANSWERS(pid, ES_TUPLE(add, sum), sum));
    return pid;
}

RELEASE_STORY(a_loop_keeps_its_version_until_it_asks_for_the_current_one, "REL-01")
{
    es_pid pid = started(looper), other = started(reactor);
    EXPECT(DO(LOAD, .version = "2") == ES_OK && ANSWERS(pid, edition, ES_TUPLE(1, 1, 5)));
    EXPECT(UPGRADE("2") == ES_OK && ANSWERS(pid, edition, ES_TUPLE(1, 2, 5)));
    es_send(pid, change);
    es_send(other, change);
    EXPECT(ANSWERS(pid, edition, ES_TUPLE(2, 2, ES_TUPLE(5))) && ANSWERS(other, edition, ES_TUPLE(2, 2, 7)));
}

RELEASE_STORY(a_server_is_converted_and_keeps_its_name_links_monitors_and_mailbox, "REL-04")
{
    es_pid pid = es_whereis(till);
    es_info before, after;
    es_monitor(pid);
    EXPECT(ANSWERS(till, ES_TUPLE(add, 5), 5) && es_process_info(pid, &before));
    EXPECT(UPGRADE("2", .extra = "fine") == ES_OK && RUNS("2") && PRINTS("state converted"));
    EXPECT(ANSWERS(till, total, ES_TUPLE(5, 9, true)) && ANSWERS(till, edition, 2) &&
           ANSWERS(porter, edition, 2));
    EXPECT(ANSWERS(clerk, total, ES_TUPLE(2, "1")));
    EXPECT(es_process_info(es_whereis(till), &after) && es_pid_equal(after.pid, pid));
    EXPECT(after.links == before.links && after.monitored_by == before.monitored_by && is_quiet());
}

RELEASE_STORY(machines_handlers_pools_exports_and_settings_are_those_of_the_new_version, "")
{
    es_term answer = es_none();
    EXPECT(ANSWERS(gate, open_, ES_TUPLE(1, false)) && ANSWERS(till, ES_TUPLE(start, listen_), true));
    EXPECT(es_event_sync_notify(news, note) == ES_OK && DO(LOAD, .version = "2") == ES_OK);
    EXPECT(esi_export_run(named("shop"), edition, es_nil(), &answer) && es_match(answer, 1));
    EXPECT(UPGRADE("2") == ES_OK);
    EXPECT(ANSWERS(gate, total, ES_TUPLE(2, true)) && ANSWERS(till, listen_, ES_TUPLE(2, 1)));
    EXPECT(es_pool_call(staff, edition, ES_INFINITY, &answer) == ES_OK && es_match(answer, 2));
    EXPECT(esi_export_run(named("shop"), edition, es_nil(), &answer) && es_match(answer, 2));
    EXPECT(es_application_env("shop", edition, &answer) == ES_OK && es_match(answer, 2));
    EXPECT(UPGRADE("3") == ES_OK && ANSWERS(till, listen_, ES_TUPLE(3, 1)));
    EXPECT(DO(ROLLBACK) == ES_OK && ANSWERS(till, listen_, ES_TUPLE(1, 1)) &&
           ANSWERS(gate, total, ES_TUPLE(1, true)));
}

REAL_RELEASE_STORY(a_server_takes_the_option_blocks_from_its_current_version, "")
{
    EXPECT(ANSWERS(clerk, blocks, false));
    EXPECT(UPGRADE("2") == ES_OK);
    EXPECT(ANSWERS(clerk, blocks, true));
    EXPECT(UPGRADE("3") == ES_OK);
    EXPECT(ANSWERS(clerk, blocks, false));
}

RELEASE_STORY(all_go_on_with_the_old_state_when_one_conversion_fails_or_crashes, "REL-05")
{
    es_pid good = new_till(4), bad = new_till(13);
    for (int how = FAILS; how <= CRASHES; how++) {
        shop_switches()->conversion = how;
        EXPECT(UPGRADE("2") == ES_EINVAL && PRINTS(how == FAILS ? "has returned" : "has crashed") &&
               RUNS("1"));
        EXPECT(ANSWERS(good, total, ES_TUPLE(4, 0, true)) && ANSWERS(bad, total, ES_TUPLE(13, 0, true)));
        EXPECT(ANSWERS(good, edition, 1) && ANSWERS(porter, edition, 1) && ANSWERS(clerk, total, ES_NIL));
    }
    shop_switches()->conversion = CONVERTS;
    EXPECT(UPGRADE("2") == ES_OK && ANSWERS(bad, total, ES_TUPLE(13, 2, true)));
}

SIMULATED_RELEASE_STORY(a_conversion_that_does_not_return_costs_only_its_own_process, "REL-05")
{
    es_pid good = new_till(4), bad = new_till(13);
    shop_switches()->conversion = HANGS;
    EXPECT(UPGRADE("2", .timeout_ms = 300) == ES_ETIMEOUT && PRINTS("conversion has not returned"));
    wait_for_end(bad);
    EXPECT(ANSWERS(good, total, ES_TUPLE(4, 0, true)) && UPGRADE("2") == ES_OK);
}

RELEASE_STORY(a_dry_run_converts_copies_and_changes_nothing, "")
{
    es_pid pid = new_till(13);
    EXPECT(UPGRADE("2", .dry_run = true) == ES_OK && PRINTS("till_server") && PRINTS("nothing has changed"));
    shop_switches()->conversion = FAILS;
    EXPECT(UPGRADE("2", .dry_run = true) == ES_EINVAL && RUNS("1"));
    EXPECT(ANSWERS(pid, total, ES_TUPLE(13, 0, true)) && ANSWERS(clerk, total, ES_NIL));
}

/* ---- under load ---- */

/* Casts in order to one till, and calls another one through two servers that are converted, too. */
static void customer(es_term boss)
{
    es_pid own = new_till(0), other = new_till(0), between = new_till(0);
    int count = 0;
    es_send(boss, told);
    while (!there_is(fine)) {
        count++;
        es_cast(own, ES_TUPLE(add, count));
        EXPECT(ANSWERS(clerk, ES_TUPLE(via, between, ES_TUPLE(via, other, ES_TUPLE(add, 1))), count));
        if (count % 16 == 0)
            es_sleep(1);
    }
    EXPECT(ANSWERS(own, total, ES_TUPLE(count, ES_ANY, true)) && is_quiet());
    es_send(boss, fine);
}

RELEASE_STORY(no_call_fails_and_none_is_answered_twice_while_versions_change, "REL-06 REL-05")
{
    es_pid customers[4];
    (void)new_till(13);
    for (int i = 0; i < 4; i++) {
        customers[i] = es_spawn_link(customer, es_self());
        EXPECT(got(told));
    }
    for (long i = 0; i < rounds(1000) + 10; i++) {
        shop_switches()->conversion = FAILS;
        EXPECT(UPGRADE("3") == ES_EINVAL);
        shop_switches()->conversion = CONVERTS;
        EXPECT(UPGRADE("3") == ES_OK && PRINTS("the longest pause was") && UPGRADE("1") == ES_OK);
    }
    for (int i = 0; i < 4; i++) {
        es_send(customers[i], fine);
        EXPECT(got(fine));
    }
}

static void asks_slowly(es_term boss)
{
    es_ref request = es_make_ref();
    es_send(clerk, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), request), slow));
    EXPECT(got(told));
    es_send(boss, told);
    es_sleep(3); /* the till is held by now */
    EXPECT(ANSWERS(till, edition, 1));
    es_send(clerk, fine);
}

SIMULATED_RELEASE_STORY(members_are_released_when_a_late_one_waits_for_them_in_another_way_than_a_call, "")
{
    es_spawn_link(asks_slowly, es_self());
    EXPECT(got(told) && UPGRADE("2") == ES_OK && ANSWERS(clerk, edition, 2));
}

RELEASE_STORY(a_process_without_a_conversion_is_not_waited_for, "")
{
    es_send(porter, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), note), slow));
    EXPECT(got(told) && UPGRADE("2") == ES_OK && PRINTS(" more change over"));
    EXPECT(UPGRADE("3", .timeout_ms = 1) == ES_EBUSY && PRINTS("has not finished") &&
           DO(ROLLBACK, .dry_run = true, .timeout_ms = 1) == ES_EBUSY);
    es_send(porter, fine);
    EXPECT(ANSWERS(porter, edition, 2) && UPGRADE("3") == ES_OK);
}

/* A process that is spawned with the old version's function, and runs only after the commit. */
SIMULATED_RELEASE_STORY(a_process_that_has_not_begun_yet_takes_the_new_version, "")
{
    es_info model;
    EXPECT(es_process_info(es_whereis(porter), &model));
    es_pid pid = es_spawn((void (*)(es_term))(uintptr_t)model.function, 0);
    EXPECT(es_suspend(pid) == ES_OK && UPGRADE("2") == ES_OK && es_resume(pid) == ES_OK);
    EXPECT(ANSWERS(pid, edition, 2) && UPGRADE("3") == ES_OK && ANSWERS(pid, edition, 3));
}

/* ---- other ways ---- */

RELEASE_STORY(the_way_back_converts_the_state_and_has_the_down_mark, "REL-07")
{
    EXPECT(UPGRADE("2") == ES_OK && ANSWERS(till, ES_TUPLE(add, 6), 6) && DO(ROLLBACK) == ES_OK && RUNS("1"));
    EXPECT(ANSWERS(till, total, ES_TUPLE(6, 0, true)) &&
           ANSWERS(clerk, total, ES_TUPLE(2, ES_TUPLE(named("down"), "1"))));
    EXPECT(UPGRADE("2", .again = true, .proxy.service = "nobody") == ES_ENOTFOUND);
    EXPECT(UPGRADE("2") == ES_EINVAL && PRINTS("rolled back by command") &&
           UPGRADE("2", .again = true) == ES_OK);
}

RELEASE_STORY(conversions_are_chained_over_a_version_that_is_skipped, "")
{
    EXPECT(ANSWERS(till, ES_TUPLE(add, 6), 6) && UPGRADE("3") == ES_OK &&
           ANSWERS(till, total, ES_TUPLE(6, 23, true)));
    EXPECT(UPGRADE("2") == ES_OK && ANSWERS(till, total, ES_TUPLE(6, 232, true)));
}

RELEASE_STORY(a_supervisor_takes_the_new_children_and_intensity_and_keeps_those_that_run, "REL-08")
{
    es_pid pid = es_whereis(clerk), top = es_whereis(root), early = es_whereis(named("early"));
    EXPECT(UPGRADE("3") == ES_OK && DO(PROMOTE) == ES_OK);
    EXPECT(SOON(!es_pid_is_none(es_whereis(named("late")))) && !es_is_alive(early) &&
           es_pid_equal(es_whereis(clerk), pid));
    for (int i = 0; i < 3; i++) { /* version 3 allows two restarts */
        EXPECT(SOON(ANSWERS(clerk, edition, 3)) && es_is_alive(top));
        es_send_exit(pid = es_whereis(clerk), es_am_kill);
        wait_for_end(pid);
    }
    wait_for_end(top);
}

static void upgrades(es_term boss)
{
    const es_release_command command = {ES_RELEASE_UPGRADE, .version = "2", .accepted_losses = usual_losses};
    es_send(boss, ES_TUPLE(told, (int)es_release_do(&command)));
}

SIMULATED_RELEASE_STORY(a_simulated_world_upgrades_although_it_compares_no_types, "")
{
    esi_losses_assume_comparable = false;
    EXPECT(UPGRADE("2") == ES_OK);
    EXPECT(PRINTS("not checked"));
    esi_losses_assume_comparable = true;
}

SIMULATED_RELEASE_STORY(a_second_upgrade_is_refused_while_one_runs, "REL-15")
{
    EXPECT(es_sys_suspend(till) == ES_OK);
    es_spawn_link(upgrades, es_self());
    es_sleep(100);
    EXPECT(UPGRADE("3") == ES_EBUSY && DO(STATUS) == ES_OK && PRINTS("under way"));
    EXPECT(es_sys_resume(till) == ES_OK && got(ES_TUPLE(told, (int)ES_OK)) && RUNS("2"));
}

SIMULATED_RELEASE_STORY(the_upgrade_fails_cleanly_when_the_parent_of_a_held_process_ends, "REL-14")
{
    es_pid pid = new_till(1);
    EXPECT(es_sys_suspend(till) == ES_OK);
    es_spawn_link(upgrades, es_self());
    es_sleep(3);
    es_send_exit(es_whereis(tills), es_am_kill);
    wait_for_end(pid);
    EXPECT(es_sys_resume(till) == ES_OK && got(ES_TUPLE(told, (int)ES_ECLOSED)) && RUNS("1"));
    EXPECT(ANSWERS(till, edition, 1) && UPGRADE("2") == ES_OK);
}

SIMULATED_RELEASE_STORY(a_suspended_process_is_named_when_the_time_is_over, "")
{
    EXPECT(es_sys_suspend(till) == ES_OK && UPGRADE("2") == ES_ETIMEOUT && PRINTS("till <") &&
           ANSWERS(clerk, edition, 1));
}

RELEASE_STORY(a_struct_of_another_layout_is_converted_by_its_fields_or_refused, "")
{
    es_pid old = es_whereis(porter);
    es_send(porter, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), note), slow));
    EXPECT(got(told) && ANSWERS(till, ES_TUPLE(sender, old, 1), true));
    es_send(porter, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), 1), total));
    EXPECT(ANSWERS(till, ES_TUPLE(sender, old, 300), true) && UPGRADE("2") == ES_OK);
    es_send(porter, fine);
    EXPECT(got(ES_TUPLE(1, ES_TUPLE(1, 2, "text"))) && ANSWERS(porter, total, es_am_undefined));
}

#define CONVERT(To, to, From, from) \
    esi_struct_message_convert(ES_STATE(To), memset(to, 0, sizeof(To)), ES_STATE(From), from)

typedef struct {
    int64_t number;
    char text[8];
} wide;
ES_STRUCT(wide, number, text);

typedef struct {
    int32_t number;
    char text[4];
} narrow;
ES_STRUCT(narrow, number, text);

typedef struct {
    uint64_t number;
} natural;
ES_STRUCT(natural, number);

typedef struct {
    double number;
} real;
ES_STRUCT(real, number);

TEST(a_field_keeps_its_value_or_is_refused)
{
    wide w;
    narrow n;
    assert_true(CONVERT(wide, &w, narrow, &((narrow){-7, "abc"})) && w.number == -7 &&
                strcmp(w.text, "abc") == 0);
    assert_true(CONVERT(narrow, &n, wide, &w) && n.number == -7 && strcmp(n.text, "abc") == 0);
    assert_false(CONVERT(narrow, &n, wide, &((wide){INT64_C(1) << 31, ""})));
    assert_false(CONVERT(narrow, &n, wide, &((wide){0, "abcd"})));
    assert_false(CONVERT(natural, &(natural){0}, wide, &w));
    assert_false(CONVERT(wide, &w, natural, &(natural){UINT64_MAX}));
    assert_false(CONVERT(real, &(real){0}, wide, &((wide){1, ""})));
}

SIMULATED_RELEASE_STORY(a_command_that_its_client_does_not_confirm_is_not_carried_out, "")
{
    const es_ref tag = es_make_ref();
    es_send(named("engset_release"),
            ES_TUPLE(named("command"), es_self(), tag,
                     ES_MAP(named("verb"), named("upgrade"), named("version"), "2")));
    EXPECT(got(ES_TUPLE(tag, ES_TUPLE(named("done"), (int)ES_EAUTH, ES_ANY))) && RUNS("1"));
}

int main(int argc, char **argv)
{
    be_quiet();
    if (argc > 1)
        setenv("ES_TEST_ONLY", argv[1], 1);
    return run_all_tests(NULL, NULL);
}
