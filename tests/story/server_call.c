/* server_call.c - calls, casts and their answers, and requests of sys. */
#include "server.h"

ES_ATOMS(none, a_server);

static void answers_outside_of_a_callback(es_term args)
{
    (void)args;
    es_answer_now(es_noreply());
}

STORY(an_answer_outside_of_a_callback_is_an_error, "")
{
    es_ref ref;
    es_spawn_monitor(&ref, answers_outside_of_a_callback, none);
    EXPECT(got_down(ref, ES_ANY, ES_TUPLE(es_am_badarg, es_am_answer)));
}

static void calls(es_term to)
{
    es_pid pid;
    es_term request;
    if (es_match(to, ES_TUPLE(&pid, &request)))
        es_drop(es_call(pid, request, STORY_PATIENCE_MS));
}

static es_ref caller_of(es_pid pid, es_atom request)
{
    es_ref ref;
    es_spawn_monitor(&ref, calls, ES_TUPLE(pid, request));
    return ref;
}

STORY(a_server_that_crashes_in_a_call_ends_the_caller_with_its_reason, "GSV-08 GSV-12 GSV-14")
{
    es_ref ref = caller_of(dead_pid(), get);
    EXPECT(got_down(ref, ES_ANY, es_am_noproc));
    ref = caller_of(started(), crash);
    EXPECT(got_down(ref, ES_ANY, boom));
    ref = caller_of(started(), stop_silently);
    EXPECT(got_down(ref, ES_ANY, es_am_normal));
}

SIMULATED_STORY(a_call_that_times_out_leaves_the_server_as_it_was, "GSV-10 GSV-11")
{
    es_term out = es_none();
    int64_t total = -1;
    es_pid p = started();
    EXPECT(es_try_call(p, ES_TUPLE(slow, 20), 5, &out) == ES_ETIMEOUT);
    EXPECT(es_match(es_call(p, get, 5000), &total) && total == 0);
    EXPECT(is_quiet());
}

STORY(stop_with_a_reply_gives_the_reply, "GSV-13")
{
    es_ref ref;
    listen_to_it();
    es_pid p = es_start_monitor(&ref, &counter_server, 0);
    EXPECT(es_is(es_call(p, stop_it, 5000), told));
    EXPECT(is_heard(es_am_terminate, r)); /* this comes before the reply */
    EXPECT(got_down(ref, p, r));
}

STORY(a_callback_may_be_left_from_any_depth_with_an_answer, "GSV-16")
{
    int64_t total = -1;
    es_pid p = es_start(&counter_server, 5);
    EXPECT(es_is(es_call(p, leave_early, 5000), leave_early));
    EXPECT(es_match(es_call(p, get, 5000), &total) && total == 5);
}

STORY(an_answer_may_come_from_another_process, "GSV-17")
{
    EXPECT(es_is(es_call(started(), later, 5000), later));
}

STORY(a_cast_to_a_process_that_is_not_there_is_ok, "GSV-19")
{
    EXPECT(es_cast(dead_pid(), add) == ES_OK);
    EXPECT(es_cast(a_server, add) == ES_OK);
}

STORY(casts_and_calls_of_one_come_in_order, "GSV-20")
{
    int64_t total = 0;
    es_pid p = started();
    es_cast(p, ES_TUPLE(add, 1));
    es_cast(p, ES_TUPLE(add, 2));
    EXPECT(es_match(es_call(p, get, 5000), &total) && total == 3);
}

STORY(a_server_that_leaves_its_first_callback_early_starts_once, "")
{
    listen_to_it();
    for (int64_t how = BY_CONTINUE; how <= BY_NO_TIME; how++) {
        es_pid p = es_start(&early_server, how);
        EXPECT(heard(first, how));
        EXPECT(how == BY_PLAIN_ANSWER || heard(third, 1));
        es_sleep(50); /* a message that does not come has no event */
        es_term answer = es_call(p, get, 5000);
        EXPECT(es_match(answer, ES_TUPLE(1, how == BY_PLAIN_ANSWER ? 0 : 1)));
        es_drop(answer);
    }
    EXPECT(is_quiet());
}

STORY(a_suspended_server_handles_messages_later_and_in_order, "SYS-01 SYS-02")
{
    int64_t total = 0;
    es_term out = es_none();
    es_pid p = started();
    EXPECT(es_sys_suspend(p) == ES_OK);
    EXPECT(es_try_call(p, get, 5, &out) == ES_ETIMEOUT);
    es_cast(p, ES_TUPLE(add, 1));
    EXPECT(es_sys_resume(p) == ES_OK);
    EXPECT(es_match(es_call(p, get, 5000), &total) && total == 1);

    es_pid parent, child;
    listen_to_it();
    child = child_of(&parent, linked);
    EXPECT(es_sys_suspend(child) == ES_OK);
    es_send(parent, ES_TUPLE(exit_, r));
    EXPECT(heard(es_am_terminate, r));
}

#ifndef __cplusplus /* it needs ES_STRUCT() */
STORY(a_servers_state_can_be_seen_and_replaced, "SYS-03 SYS-04")
{
    es_term state = es_none();
    int64_t total = 0;
    es_pid p = es_start(&counter_server, 5);
    EXPECT(es_sys_get_state(p, &state) == ES_OK);
    EXPECT(es_match(state, ES_TUPLE(ES_ANY, 5, 0)));
    EXPECT(es_sys_replace_state(p, bad) == ES_EINVAL);
    EXPECT(es_match(es_call(p, get, 5000), &total) && total == 5);
    EXPECT(es_sys_replace_state(p, ES_TUPLE(es_lend(ES_T(es_tuple_get(state, 0))), 9, 0)) == ES_OK);
    EXPECT(es_match(es_call(p, get, 5000), &total) && total == 9);
    EXPECT(es_sys_change_code(p, none, none) == ES_EINVAL);
    EXPECT(es_sys_suspend(p) == ES_OK && es_sys_change_code(p, none, none) == ES_OK);
}
#endif

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
