/* snapshot.c - what es_process_info() and es_node_info_get() show, and the properties of a process. */
#include <engset.h>
#include "ending.h"
#include "quiet.h"

ES_ATOMS(r, a_name, ping);

static const char long_text[] = "0123456789abcdefghijklmnopqrstuvwxyz";

static void has_it_all(void)
{
    es_trap_exit(true);
    es_pin();
    es_label("%s %d", "worker", 7);
    es_set_priority(ES_PRIORITY_LOW);
    es_monitor(es_group_leader());
    es_fail(ES_EPROTO, "its own error");
    exits_when_told();
}

SHORT_STORY(a_snapshot_shows_what_the_process_has_set)
{
    es_pid leader = es_spawn(waits), p = es_spawn_opt(ES_WITH(.name = "a_name"), has_it_all);
    EXPECT(es_set_group_leader(p, leader) == ES_OK);
    for (int i = 0; i < 3; i++)
        es_send(p, ping);
    let_all_run();
    es_info info = info_of(p);
    EXPECT(es_pid_equal(info.pid, p) && es_pid_equal(info.parent, es_self()));
    EXPECT(es_pid_equal(info.group_leader, leader) && es_atom_equal(info.name, a_name));
    EXPECT(strcmp(info.label, "worker 7") == 0 && (uintptr_t)info.function == (uintptr_t)has_it_all);
    EXPECT(info.state == ES_STATE_WAITING && info.priority == ES_PRIORITY_LOW);
    EXPECT(info.traps_exit && info.has_stack && info.pinned);
    EXPECT(info.messages == 3 && info.messages_dropped == 0 && info.reductions > 0);
    tell_to_exit(p, r);
}

static void expects_nothing_set(void)
{
    es_info info = info_of(es_self());
    EXPECT(info.name.w == 0 && info.label[0] == '\0' && info.priority == ES_PRIORITY_NORMAL);
    EXPECT(!info.traps_exit && !info.pinned && info.state == ES_STATE_RUNNING);
    EXPECT(info.messages == 0 && info.messages_dropped == 0 && info.reductions == 0);
    EXPECT(info.links == 0 && info.monitors == 0 && info.monitored_by == 0);
    EXPECT(es_last_error() == ES_OK && es_last_detail()[0] == '\0');
    EXPECT(got(1) && got(2) && got(3));
}

SHORT_STORY(a_new_process_has_nothing_of_the_one_that_ended_before)
{
    es_ref ref;
    es_trap_exit(true);
    es_pid p = es_spawn_opt(ES_WITH(.name = "a_name", .link = true, .monitor = &ref, .message_limit = 2,
                                    .message_limit_policy = ES_LIMIT_DROP_NEWEST),
                            has_it_all);
    for (int i = 0; i < 3; i++)
        es_send(p, ping);
    let_all_run();
    es_send_exit(p, es_am_kill);
    let_all_run();
    es_pid next = es_spawn(expects_nothing_set);
    let_all_run();
    EXPECT(!es_pid_equal(next, p) && !es_is_alive(p));
    ref = es_monitor(next);
    for (int i = 1; i <= 3; i++)
        es_send(next, i);
    EXPECT_DOWN(ref, "normal");
}

SHORT_STORY(a_label_is_cut_at_31_bytes_and_replaced_as_a_whole)
{
    es_pid p = es_spawn_opt(ES_WITH(.label = long_text), waits);
    es_label("%s", long_text);
    EXPECT(strlen(info_of(p).label) == 31 && memcmp(info_of(p).label, long_text, 31) == 0);
    EXPECT(strcmp(info_of(es_self()).label, info_of(p).label) == 0);
    es_label("short");
    EXPECT(strcmp(info_of(es_self()).label, "short") == 0 && strlen(info_of(p).label) == 31);
}

SHORT_STORY(pins_nest_and_an_unpin_too_many_does_nothing)
{
    es_unpin();
    EXPECT(!info_of(es_self()).pinned);
    es_pin();
    es_pin();
    es_unpin();
    EXPECT(info_of(es_self()).pinned);
    es_unpin();
    EXPECT(!info_of(es_self()).pinned);
}

SHORT_STORY(each_priority_can_be_set_and_given_at_the_spawn)
{
    for (es_priority priority = ES_PRIORITY_LOW; priority <= ES_PRIORITY_MAX; priority++) {
        EXPECT(es_set_priority(priority) == priority - 1 && info_of(es_self()).priority == priority);
        EXPECT(info_of(es_spawn_opt(ES_WITH(.priority = priority), waits)).priority == priority);
        EXPECT(info_of(es_spawn(waits)).priority == ES_PRIORITY_NORMAL);
    }
}

static void hibernates(void)
{
    es_hibernate();
    waits();
}

static es_next goes_on(void *state, es_term message)
{
    (void)state, (void)message;
    return ES_CONTINUE;
}

static void reacts(void)
{
    es_react(goes_on, NULL);
}

SHORT_STORY(the_state_follows_the_process)
{
    es_pid p = es_spawn(hibernates), without_stack = es_spawn(reacts);
    let_all_run();
    EXPECT(info_of(p).state == ES_STATE_HIBERNATED);
    EXPECT(info_of(without_stack).state == ES_STATE_WAITING && !info_of(without_stack).has_stack);
    es_send(p, ping);
    let_all_run();
    EXPECT(info_of(p).state == ES_STATE_WAITING);
    EXPECT(es_suspend(p) == ES_OK);
    let_all_run();
    EXPECT(info_of(p).state == ES_STATE_SUSPENDED);
    EXPECT(es_resume(p) == ES_OK);
    let_all_run();
    EXPECT(info_of(p).state == ES_STATE_WAITING);
}

static void expects_exiting(void *unused)
{
    (void)unused;
    EXPECT(info_of(es_self()).state == ES_STATE_EXITING);
}

static void looks_at_its_end(void)
{
    EXPECT(es_own(NULL, expects_exiting) == ES_OK);
}

SHORT_STORY(a_process_is_exiting_while_its_destructors_run)
{
    EXPECT_END("normal", looks_at_its_end);
}

SHORT_STORY(a_snapshot_says_since_when_the_process_is_in_its_state)
{
    es_pid p = es_spawn(waits);
    es_sleep(60000);
    es_send(p, ping);
    int64_t woken_ns = es_now_ns();
    es_sleep(60000);
    EXPECT(llabs(info_of(p).since_ns - woken_ns) < 10000000);
}

SHORT_STORY(a_list_of_processes_is_cut_at_its_room_and_counts_all)
{
    es_spawn(waits);
    dead_pid();
    es_spawn(waits);
    for (int max = 0; max <= 3; max++) {
        es_pid listed[4] = {{0}};
        EXPECT(es_processes(listed, max) == 3 && es_pid_is_none(listed[max]));
        for (int i = 0; i < max; i++)
            EXPECT(es_is_alive(listed[i]));
    }
}

SHORT_STORY(a_group_leader_is_set_at_once_for_the_caller_and_never_for_the_dead)
{
    es_pid p = es_spawn(waits);
    EXPECT(es_set_group_leader(es_self(), p) == ES_OK && es_pid_equal(es_group_leader(), p));
    EXPECT(es_pid_equal(info_of(p).group_leader, es_self()));
    EXPECT(es_set_group_leader(dead_pid(), p) == ES_ENOPROC && es_last_error() == ES_ENOPROC);
    EXPECT(es_set_group_leader(p, ES_NO_PID) == ES_EINVAL && es_last_error() == ES_EINVAL);
}

SHORT_STORY(each_process_has_its_own_last_error)
{
    EXPECT(es_fail(ES_EBUSY, "%s %d", "busy", 7) == ES_EBUSY);
    es_pid p = es_spawn(has_it_all);
    tell_to_exit(p, r);
    wait_for_end(p);
    EXPECT(es_last_error() == ES_EBUSY && strcmp(es_last_detail(), "busy 7") == 0);
    es_fail(ES_EPROTO, "again: %s", es_last_detail());
    EXPECT(es_last_error() == ES_EPROTO && strcmp(es_last_detail(), "again: busy 7") == 0);
}

/* ---- suspension ---- */

static void suspends_until_told(es_term argument)
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_match(argument, &pid) && es_suspend(pid) == ES_OK && es_suspend(pid) == ES_OK);
    exits_when_told();
}

SHORT_STORY(a_process_runs_again_when_the_last_of_its_suspenders_lets_it)
{
    es_pid p = es_spawn(exits_when_told), other = es_spawn(suspends_until_told, p);
    EXPECT(es_suspend(p) == ES_OK);
    let_all_run();
    tell_to_exit(p, r);
    tell_to_exit(other, r);
    let_all_run();
    EXPECT(info_of(p).state == ES_STATE_SUSPENDED && es_resume(p) == ES_OK);
    let_all_run();
    EXPECT(!es_is_alive(p));
}

static void resumes_the_dead(void)
{
    es_pid p = es_spawn(waits);
    EXPECT(es_suspend(p) == ES_OK);
    es_send_exit(p, r);
    let_all_run();
    es_resume(p);
}

SHORT_STORY(a_suspended_process_that_has_ended_cannot_be_resumed)
{
    EXPECT_END("{badarg,resume}", resumes_the_dead);
}

static void sleeps_and_exits(void)
{
    es_sleep(10);
    es_exit(r);
}

static void times_out_and_exits(void)
{
    EXPECT(!got_within(never_sent, 10));
    es_exit(r);
}

static void calls_and_exits(void)
{
    es_term answer;
    EXPECT(es_try_call(es_spawn(waits), ping, 10, &answer) == ES_ETIMEOUT);
    es_exit(r);
}

SHORT_STORY(no_time_out_lets_a_suspended_process_run)
{
    void (*const waiters[])(void) = {sleeps_and_exits, times_out_and_exits, calls_and_exits};
    for (int i = 0; i < 3; i++) {
        es_ref ref;
        es_pid p = es_spawn_monitor(&ref, waiters[i]);
        let_all_run();
        EXPECT(es_suspend(p) == ES_OK && !got_within(ES_ANY, 100) && es_resume(p) == ES_OK);
        EXPECT_DOWN(ref, "r");
    }
}

/* ---- the node ---- */

static void aborts(void)
{
    abort();
}

SHORT_STORY(the_node_counts_processes_spawns_and_crashes)
{
    es_node_info before, after;
    es_node_info_get(&before);
    es_spawn(waits);
    es_spawn(aborts);
    es_spawn(exits, r);
    es_spawn(returns);
    let_all_run();
    es_node_info_get(&after);
    EXPECT(before.processes == 1 && after.processes == 2 && after.spawned == before.spawned + 4);
    EXPECT(after.crashes == before.crashes + 1 && after.crashes_contained == before.crashes_contained + 1);
    EXPECT(after.forced_kills == before.forced_kills && after.schedulers == 1 && after.stranded == 0);
}

static es_node_info shown;

static void shows_the_node(void *unused)
{
    (void)unused;
    es_node_info_get(&shown);
}

CASE(an_option_of_the_node_counts_before_its_variable, 1, "")
{
    setenv("ES_SCHEDULERS", "3", 1);
    setenv("ES_PROCESS_LIMIT", "1000", 1);
    assert_int_equal(es_run(shows_the_node, NULL, NULL), 0);
    es_node_info by_variables = shown;
    assert_int_equal(es_run(shows_the_node, NULL, &(es_options){.schedulers = 1, .process_limit = 500}), 0);
    unsetenv("ES_SCHEDULERS");
    unsetenv("ES_PROCESS_LIMIT");
    assert_int_equal(by_variables.schedulers, 3);
    assert_int_equal(by_variables.process_limit, 1000);
    assert_int_equal(shown.schedulers, 1);
    assert_int_equal(shown.process_limit, 500);
    assert_true(shown.spawned > by_variables.spawned);
}

CASE(a_node_with_a_wrong_option_does_not_start_and_the_next_one_does, 1, "")
{
    assert_int_equal(es_node_start(&(es_options){.process_limit = -1}), ES_EINVAL);
    assert_non_null(strstr(es_last_detail(), "process_limit is negative"));
    assert_int_equal(es_node_start(&(es_options){.hibernate_after_ms = -1}), ES_EINVAL);
    assert_non_null(strstr(es_last_detail(), "hibernate_after_ms is negative"));
    assert_int_equal(es_run(shows_the_node, NULL, &(es_options){.is_driven = true}), 70);
    assert_int_equal(es_run(shows_the_node, NULL, &(es_options){.process_limit = -1}), 70);
    assert_int_equal(es_node_start(&(es_options){.is_driven = true, .schedulers = 1}), ES_OK);
    assert_int_equal(es_loop_step(-2), ES_EINVAL);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
}

static void exits_with_text(void *text)
{
    es_term reason = es_none();
    if (es_parse_term(text, &reason) == ES_OK)
        es_exit(reason);
}

static void waits_for_ever(void *unused)
{
    (void)unused;
    es_sleep(ES_INFINITY);
}

CASE(the_status_of_a_node_says_how_its_first_process_ended, 1, "")
{
    static const struct {
        const char *reason;
        int status;
    } ends[] = {{"killed", 1}, {"normal", 0}, {"{normal,1}", 1}, {"shutdown", 0}, {"0", 1}};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        assert_int_equal(es_run_simulated(1, exits_with_text, (void *)ends[i].reason, NULL, NULL),
                         ends[i].status);
    assert_int_equal(es_run_simulated(1, waits_for_ever, NULL, NULL, NULL), 1);
}

static void draws(void *numbers)
{
    for (int i = 0; i < 2; i++)
        ((uint64_t *)numbers)[i] = es_random();
}

CASE(random_numbers_of_a_simulated_world_follow_its_seed, 1, "")
{
    uint64_t numbers[3][2];
    for (int i = 0; i < 3; i++)
        assert_int_equal(es_run_simulated(i < 2 ? 1 : 2, draws, numbers[i], NULL, NULL), 0);
    assert_memory_equal(numbers[0], numbers[1], sizeof numbers[0]);
    assert_true(numbers[0][0] != numbers[0][1] && numbers[0][0] != numbers[2][0]);
}

static char logged[400];

static void keep_line(int level, const char *line, size_t length)
{
    if (level == ESI_LOG_ERROR)
        snprintf(logged, sizeof logged, "%.*s", (int)length, line);
}

static void calls_a_free_name(void *unused)
{
    (void)unused;
    es_drop(es_call(a_name, ping, 10));
}

CASE(the_log_has_the_failed_call_that_ended_the_first_process, 1, "")
{
    esi_log_set_sink(keep_line);
    int status = es_run_simulated(1, calls_a_free_name, NULL, NULL, NULL);
    esi_log_set_sink(quiet_line);
    assert_int_equal(status, 1);
    assert_non_null(strstr(logged, "noproc (call: a_name: no such process, or it has exited)"));
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
