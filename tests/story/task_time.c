/* task_time.c - how long tasks may take, how many run at once, and what they leave behind. */
#include "outcome.h"
#include <engset/task.h>

ES_ATOMS(task, task_each, r);

/* Sleeps for as many milliseconds as `what` says, and gives that number; exits with anything else. */
static es_term sleeps(es_term what)
{
    int64_t ms;
    if (!es_match(what, &ms))
        es_exit(what);
    es_sleep(ms);
    return what;
}

static es_term ignores_shutdown(es_term what)
{
    traps_and_waits();
    return what;
}

static es_term answers_shutdown(es_term what)
{
    es_trap_exit(true);
    EXPECT(got_exit(ES_ANY, es_am_shutdown));
    return what;
}

SIMULATED_STORY(a_task_is_killed_when_its_time_to_end_is_over_and_with_0_it_is_not_asked, "")
{
    es_term out = es_none();
    es_task deaf = es_task_async(ignores_shutdown, r), willing = es_task_async(answers_shutdown, r);
    let_all_come_to_rest();
    EXPECT(took_ms(EXPECT(es_task_shutdown(deaf, 30, &out) == ES_ECLOSED && es_is(out, es_am_killed))) == 30);
    EXPECT(es_task_shutdown(willing, 0, &out) == ES_ECLOSED && es_is(out, es_am_killed));
}

SIMULATED_STORY(a_task_that_has_crashed_is_shut_down_with_its_own_reason_and_leaves_no_message, "")
{
    es_term out = es_none();
    es_trap_exit(true);
    es_task t = es_task_async(sleeps, r);
    let_all_come_to_rest();
    EXPECT(es_task_shutdown(t, 30, &out) == ES_ECLOSED && es_is(out, r) && is_quiet() && !es_unalias(t.ref));
}

static void asks_after_the_failure(es_term by_check)
{
    es_term out = es_none(), received;
    es_task t = es_task_async_nolink(sleeps, r), other = es_task_async_nolink(sleeps, ES_INFINITY);
    if (es_match(by_check, true)) {
        es_receive
            es_case(&received)
                EXPECT(es_task_check(received, other, &out) == ES_ENOTFOUND &&
                       es_task_check(received, t, &out) == ES_ECLOSED);
    } else {
        EXPECT(es_task_yield(t, 100, &out) == ES_ECLOSED && detail_has("without a result: r"));
    }
    EXPECT(!es_unalias(t.ref));
    es_task_yield(t, 100, &out);
}

static void checks_for_another(es_task *t)
{
    es_task_check(es_from_atom(r), *t, &(es_term){0});
}

SIMULATED_STORY(a_failure_is_told_once_and_to_the_starter_alone, "")
{
    es_task t = es_task_async(sleeps, 0);
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, task), asks_after_the_failure, true));
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, task), asks_after_the_failure, false));
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, task), checks_for_another, &t));
}

/* ---- many tasks ---- */

SIMULATED_STORY(each_task_has_five_seconds_by_default, "")
{
    EXPECT(reads(es_task_each(ES_LIST(4999, 5001), sleeps, ES_TASKS(.kills_late = true)),
                 "[{ok,4999},{exit,timeout}]"));
    EXPECT(reads(es_task_each(ES_LIST(60000), sleeps, ES_TASKS(.timeout_ms = ES_INFINITY)), "[{ok,60000}]"));
}

SIMULATED_STORY(as_many_tasks_run_at_once_as_was_said_or_one_a_scheduler, "")
{
    es_node_info node;
    es_node_info_get(&node);
    for (int most = 0; most <= 4; most++) {
        int at_once = most ? most : node.schedulers;
        EXPECT(took_ms(es_drop(es_task_each(ES_LIST(10, 10, 10, 10, 10, 10), sleeps,
                                            ES_TASKS(.max_concurrency = most)))) ==
               (6 + at_once - 1) / at_once * 10);
    }
}

/* The third task takes the place of the first one, and its time ends after that of the second one. */
SIMULATED_STORY(the_time_of_each_task_counts_from_its_own_start, "")
{
    es_term results = es_task_each(ES_LIST(50, 120, 90), sleeps,
                                   ES_TASKS(.max_concurrency = 2, .timeout_ms = 100, .kills_late = true));
    EXPECT(reads(results, "[{ok,50},{exit,timeout},{ok,90}]") && is_quiet() && es_processes(NULL, 0) == 1);
}

static void is_late_with_unlinked_tasks(void)
{
    es_drop(es_task_each(ES_LIST(1000, 1000, 1000), sleeps,
                         ES_TASKS(.max_concurrency = 3, .timeout_ms = 10, .is_unlinked = true)));
}

SIMULATED_STORY(a_caller_that_exits_with_timeout_leaves_no_task, "")
{
    EXPECT(process_ends_with(es_am_timeout, is_late_with_unlinked_tasks));
    let_all_come_to_rest();
    EXPECT(es_processes(NULL, 0) == 1);
}

SIMULATED_STORY(a_task_that_exits_normally_has_no_result_and_other_messages_stay, "")
{
    es_ref ref = es_monitor(dead_pid());
    EXPECT(reads(es_task_each(ES_LIST(es_am_normal, 5), sleeps, NULL), "[{exit,normal},{ok,5}]"));
    EXPECT(got_down(ref, ES_ANY, es_am_noproc) && is_quiet() && info_at_rest(es_self()).links == 0);
}

static void does_each(es_term list)
{
    es_drop(es_task_each(list, sleeps, NULL));
}

SIMULATED_STORY(what_is_no_list_has_no_tasks, "")
{
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, task_each), does_each, r));
    EXPECT(process_ends_with(ES_TUPLE(es_am_badarg, task_each), does_each, ES_CONS(1, 2)));
}

static void finds_no_room(void)
{
    while (!es_pid_is_none(es_spawn(waits))) {
    }
    EXPECT(reads(es_task_each(ES_LIST(1, 2), sleeps, ES_TASKS(.max_concurrency = 1)),
                 "[{exit,system_limit},{exit,system_limit}]"));
}

CASE(a_task_that_cannot_be_started_has_the_result_system_limit, 1, "")
{
    story_begin(finds_no_room);
    story_check(es_run_simulated(1, story_first, NULL, &(es_options){.process_limit = 20}, NULL), "simulated",
                1);
}

CASE(a_thread_that_is_no_process_gets_no_task, 1, "")
{
    assert_true(es_pid_is_none(es_task_async(sleeps, 0).pid));
    assert_int_equal(es_last_error(), ES_ENOPROC);
    assert_true(es_is_none(es_task_each(ES_LIST(1), sleeps, ES_TASKS(.max_concurrency = 1))));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
