/* server_end.c - a server ends: by its own decision, by a crash, or with its parent. */
#include "server.h"

ES_ATOMS(none, ping, bad_return_value, a_server);

STORY(nonsense_ends_the_server_after_terminate, "GSV-15")
{
    es_term out = es_none();
    listen_to_it();
    es_pid p = started();
    EXPECT(es_try_call(p, nonsense, 5000, &out) == ES_ECLOSED &&
           es_match(out, ES_TUPLE(bad_return_value, ignore)));
    EXPECT(heard(es_am_terminate, ES_TUPLE(bad_return_value, ignore)));
}

STORY(a_caller_that_was_answered_does_not_see_the_crash_after_it, "GSV-18")
{
    EXPECT(es_is(es_call(started(), reply_and_crash, 5000), told));
}

STORY(a_server_that_traps_ends_with_its_parent_after_terminate, "GSV-21")
{
    es_pid parent, child;
    listen_to_it();
    es_atom reasons[] = {r, es_am_normal};
    for (int i = 0; i < 2; i++) {
        child = child_of(&parent, linked);
        es_ref ref = es_monitor(child);
        es_send(parent, ES_TUPLE(exit_, reasons[i]));
        EXPECT(heard(es_am_terminate, reasons[i]));
        EXPECT(got_down(ref, child, reasons[i]));
        EXPECT(!is_heard(es_am_info, ES_ANY));
    }
}

STORY(a_server_that_does_not_trap_ends_with_its_parent_and_no_terminate, "GSV-22")
{
    es_pid parent, child;
    listen_to_it();
    child = child_of(&parent, none);
    es_ref ref = es_monitor(child);
    es_send(parent, ES_TUPLE(exit_, r));
    EXPECT(got_down(ref, child, r));
    EXPECT(is_quiet());
}

STORY(an_exit_of_another_is_a_message_for_info, "GSV-23 GSV-24")
{
    listen_to_it();
    es_pid p = es_start(&counter_server, linked), other = es_spawn(waits);
    (void)other;
    es_send_exit(p, r); /* this process is not linked to `p`, and not its parent */
    EXPECT(heard(es_am_info, ES_TUPLE(es_am_EXIT, es_self(), r)));
    es_ref ref = es_monitor(p);
    es_send_exit(p, es_am_kill);
    EXPECT(got_down(ref, p, es_am_killed));
    EXPECT(!is_heard(es_am_terminate, ES_ANY));
}

STORY(a_server_can_be_stopped, "GSV-25 GSV-26 SYS-09")
{
    listen_to_it();
    es_pid p = started();
    EXPECT(es_stop_process(p, es_am_normal, 5000) == ES_OK);
    EXPECT(is_heard(es_am_terminate, es_am_normal) && !es_is_alive(p));
    p = started();
    EXPECT(es_stop_process(p, ES_TUPLE(es_am_shutdown, r), 5000) == ES_OK);
    EXPECT(is_heard(es_am_terminate, ES_TUPLE(es_am_shutdown, r)));
    EXPECT(is_quiet()); /* no answer is left in the mailbox */
    EXPECT(es_stop_process(p, r, 5000) == ES_ECLOSED);
    EXPECT(es_stop_process(a_server, r, 5000) == ES_ECLOSED);
    p = es_spawn(waits);
    EXPECT(es_stop_process(p, r, 5) == ES_ETIMEOUT && es_is_alive(p));
}

STORY(a_suspended_server_without_a_parent_hears_that_the_node_stops, "")
{
    es_ref ref;
    es_pid p = es_start_monitor(&ref, &counter_server, linked); /* this server traps exits */
    EXPECT(es_sys_suspend(p) == ES_OK);
    es_send(p, ES_TUPLE(es_am_EXIT, es_am_undefined, es_am_shutdown));
    EXPECT(got_down(ref, p, es_am_shutdown));
}

STORY(an_error_in_a_callback_is_told_to_terminate, "GSV-29")
{
    es_ref ref;
    es_term where = es_none();
    listen_to_it();
    es_pid p = es_start_monitor(&ref, &counter_server, 0);
    es_cast(p, crash);
    EXPECT(heard(es_am_terminate, boom));
    EXPECT(got_down(ref, p, boom));
    /* Init succeeds, and the server crashes in continue. */
    p = es_start_monitor(&ref, &counter_server, crash);
    EXPECT(heard(es_am_terminate, boom));
    EXPECT(got_down(ref, p, boom));
    p = es_start_monitor(&ref, &counter_server, 0);
    es_cast(p, bad);
    EXPECT(heard(es_am_terminate, ES_TUPLE(es_am_signal, es_am_sigsegv, &where)));
    EXPECT(got_down(ref, p, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)));
}

STORY(a_crash_in_terminate_is_the_reason, "GSV-39")
{
    es_ref ref;
    es_pid p = es_start_monitor(&ref, &breaker_server, none);
    es_cast(p, ping);
    EXPECT(got_down(ref, p, second));
}

STORY(the_last_reply_is_given_though_terminate_crashes, "GSV-13 GSV-39")
{
    es_ref ref;
    es_term out = es_none();
    es_pid p = es_start_monitor(&ref, &breaker_server, none);
    EXPECT(es_try_call(p, r, 5000, &out) == ES_OK && es_is(out, told));
    EXPECT(got_down(ref, p, second));
    p = es_start_monitor(&ref, &breaker_server, none);
    EXPECT(es_try_call(p, bad, 5000, &out) == ES_OK && es_is(out, told));
    EXPECT(got_down(ref, p, ES_ANY));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
