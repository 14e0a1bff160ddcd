/* server_start.c - how servers start, and how a start fails. */
#include "server.h"

ES_ATOMS(unknown, none, ping, bad_return_value, a_server, holds);

/* A server without callbacks. */
typedef struct {
    int64_t nothing;
} plain;

ES_SERVER(plain_server, plain);

STORY(a_server_holds_state_and_is_asked, "")
{
    int64_t total = 0;
    es_pid p = started();
    EXPECT(es_match(es_call(p, ES_TUPLE(add, 3), 5000), ES_TUPLE(es_am_ok, &total)) && total == 3);
    EXPECT(es_cast(p, ES_TUPLE(add, 4)) == ES_OK);
    EXPECT(es_match(es_call(p, get, 5000), &total) && total == 7);
    EXPECT(is_quiet());
}

STORY(init_that_stops_is_an_error_of_the_start, "GSV-01")
{
    es_term why = es_none();
    es_pid pid;
    es_trap_exit(true);
    EXPECT(es_try_start(NULL, &counter_server, ES_TUPLE(es_am_stop, r), &pid, &why) == ES_ECLOSED &&
           es_is(why, r));
    EXPECT(is_quiet());
    EXPECT(es_try_start(ES_WITH(.link = true), &counter_server, ES_TUPLE(es_am_stop, r), &pid, &why) ==
               ES_ECLOSED &&
           es_is(why, r));
    EXPECT(got_exit(ES_ANY, r));
}

STORY(init_that_ignores_gives_ignore_and_ends_normal, "GSV-02")
{
    es_pid pid;
    es_trap_exit(true);
    EXPECT(es_try_start(ES_WITH(.link = true), &counter_server, ignore, &pid, NULL) == ES_EIGNORE);
    EXPECT(got_exit(ES_ANY, es_am_normal));
}

STORY(init_that_gives_nonsense_is_a_bad_return_value, "GSV-03")
{
    es_term why = es_none();
    es_pid pid;
    EXPECT(es_try_start(NULL, &counter_server, nonsense, &pid, &why) == ES_ECLOSED);
    EXPECT(es_match(why, ES_TUPLE(bad_return_value, ES_ANY)));
}

STORY(init_that_exits_gives_its_reason, "GSV-04")
{
    es_term why = es_none();
    es_pid pid;
    EXPECT(es_try_start(NULL, &counter_server, ES_TUPLE(exit_r, ES_TUPLE(r, 1)), &pid, &why) == ES_ECLOSED);
    EXPECT(es_match(why, ES_TUPLE(r, 1)));
}

static es_answer finds_no_file(plain *self, es_term args)
{
    (void)self, (void)args;
    return es_stop("the file is missing");
}

ES_SERVER(unlucky_server, plain, .init = finds_no_file);

static bool says(const char *detail)
{
    if (strcmp(es_last_detail(), detail) == 0)
        return true;
    print_message("\"%s\" instead of \"%s\"\n", es_last_detail(), detail);
    return false;
}

/* es_start() returns no reason. The text of es_last_detail() holds it. */
STORY(the_reason_of_a_failed_start_is_in_its_message, "")
{
    char holds[100], pid[48];
    EXPECT(es_pid_is_none(es_start(&unlucky_server, none)) && es_last_error() == ES_ECLOSED);
    EXPECT(says("start: unlucky_server: init stopped: <<\"the file is missing\">>"));
    EXPECT(es_pid_is_none(es_start(&counter_server, ES_TUPLE(exit_r, ES_TUPLE(r, 1)))));
    EXPECT(es_last_error() == ES_ECLOSED && says("start: counter_server: it ended in init: {r,1}"));
    EXPECT(es_pid_is_none(es_start(&counter_server, ignore)) && es_last_error() == ES_EIGNORE);
    EXPECT(says("start: counter_server: init answered es_ignore()"));
    EXPECT(
        es_pid_is_none(es_start_opt(ES_WITH(.start_timeout_ms = 5), &counter_server, ES_TUPLE(slow, 10000))));
    EXPECT(es_last_error() == ES_ETIMEOUT &&
           says("start: counter_server: it was not ready within 5 ms and was killed"));
    es_print(pid, sizeof pid, es_lend(es_start_opt(ES_WITH(.name = "a_server"), &counter_server, 0)));
    snprintf(holds, sizeof holds, "start: plain_server: %s has the name a_server", pid);
    EXPECT(es_pid_is_none(es_start_opt(ES_WITH(.name = "a_server"), &plain_server, none)));
    EXPECT(es_last_error() == ES_ETAKEN && says(holds));
}

STORY(a_start_that_takes_too_long_leaves_no_process, "GSV-05 SYS-07")
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_try_start(ES_WITH(.link = true, .name = "a_server", .start_timeout_ms = 5), &counter_server,
                        ES_TUPLE(slow, 10000), &pid, NULL) == ES_ETIMEOUT);
    EXPECT(es_pid_is_none(es_whereis(a_server)));
    EXPECT(is_quiet());
}

/* In some rounds the caller's turn ends with the kill. */
SIMULATED_STORY(the_kill_after_a_timeout_does_not_reach_a_linked_caller, "")
{
    es_pid pid;
    for (int i = 0; i < 200; i++)
        EXPECT(es_try_start(ES_WITH(.link = true, .start_timeout_ms = 5), &counter_server,
                            ES_TUPLE(slow, 10000), &pid, NULL) == ES_ETIMEOUT);
}

/* When a start has failed, the process has ended and its name is free: the caller may try again at once. */
STORY(a_start_that_failed_leaves_no_process, "")
{
    es_pid pid;
    es_term why = es_none();
    for (long n = rounds(10000); n > 0; n--) {
        const es_spawn_options options = {.name = "a_server"}, *named = &options;
        EXPECT(es_try_start(named, &counter_server, ignore, &pid, NULL) == ES_EIGNORE);
        EXPECT(es_try_start(named, &counter_server, ES_TUPLE(es_am_stop, r), &pid, NULL) == ES_ECLOSED);
        EXPECT(es_try_start(named, &counter_server, ES_TUPLE(exit_r, r), &pid, &why) == ES_ECLOSED);
        EXPECT(es_is(why, r) && es_pid_is_none(es_whereis(a_server)));
    }
}

STORY(a_start_under_a_taken_name_gives_the_process_that_has_it, "GSV-06")
{
    es_term why = es_none();
    es_pid pid, holder;
    es_trap_exit(true);
    es_pid p = es_start_opt(ES_WITH(.name = "a_server"), &counter_server, 0);
    EXPECT(es_try_start(ES_WITH(.link = true, .name = "a_server"), &counter_server, 0, &pid, &why) ==
           ES_ETAKEN);
    EXPECT(es_match(why, ES_TUPLE(es_am_already_started, &holder)) && es_pid_equal(holder, p));
    EXPECT(is_quiet());
}

static void kills_by_name(void)
{
    es_pid pid;
    while (es_pid_is_none(pid = es_whereis(a_server)))
        es_sleep(1);
    es_send_exit(pid, es_am_kill);
}

STORY(of_a_process_that_is_killed_in_init_no_exit_message_remains, "")
{
    es_term why = es_none();
    es_pid pid;
    es_trap_exit(true);
    es_spawn(kills_by_name);
    EXPECT(es_try_start(ES_WITH(.link = true, .name = "a_server"), &counter_server, ES_TUPLE(slow, 10000),
                        &pid, &why) == ES_ECLOSED &&
           es_is(why, es_am_killed));
    EXPECT(is_quiet());
}

STORY(continue_comes_before_what_was_sent_in_init, "GSV-07")
{
    listen_to_it();
    es_start(&counter_server, first);
    es_term what, how;
    es_receive
        es_case(ES_TUPLE(es_am_event, &what, &how))
            EXPECT(es_is(what, continued) && es_match(how, ES_TUPLE(continued, first)));
    EXPECT(heard(es_am_info, second));
}

STORY(a_server_without_callbacks_has_defaults, "GSV-30 GSV-31")
{
    es_term out = es_none();
    es_pid p = es_start(&plain_server, none);
    es_send(p, ping);
    es_cast(p, ping);
    EXPECT(es_try_call(p, unknown, 5000, &out) == ES_ECLOSED &&
           es_match(out, ES_TUPLE(es_am_undef, unknown)));
    EXPECT(es_is_alive(p));
    EXPECT(es_stop_process(p, es_am_normal, 5000) == ES_OK);
}

STORY(start_monitor_watches_a_server_that_is_ready_and_no_other, "GSV-36")
{
    es_ref ref;
    es_pid p = es_start_monitor(&ref, &counter_server, 0);
    es_send_exit(p, es_am_kill);
    EXPECT(got_down(ref, p, es_am_killed));
    EXPECT(es_pid_is_none(es_start_monitor(&ref, &counter_server, ES_TUPLE(es_am_stop, r))));
    EXPECT(is_quiet());
}

static void acknowledges(es_term what)
{
    if (es_is(what, r))
        es_exit(r);
    if (es_is(what, slow))
        es_sleep(ES_INFINITY);
    if (es_is(what, none))
        return;
    es_init_ack(ES_TUPLE(es_am_ok, what));
    es_init_ack(bad); /* the second es_init_ack() has no effect */
    waits();
}

STORY(a_function_can_be_started_and_waited_for, "SYS-06 SYS-07 SYS-08")
{
    es_term answer = es_none();
    es_trap_exit(true);
    EXPECT(es_start_function(ES_WITH(.link = true), acknowledges, first, &answer) == ES_OK);
    EXPECT(es_match(answer, ES_TUPLE(es_am_ok, first)));
    EXPECT(es_start_function(ES_WITH(.link = true), acknowledges, r, &answer) == ES_ECLOSED &&
           es_is(answer, r));
    EXPECT(is_quiet());
    EXPECT(es_start_function(ES_WITH(.link = true), acknowledges, none, &answer) == ES_ECLOSED &&
           es_is(answer, es_am_normal));
    EXPECT(es_start_function(ES_WITH(.link = true, .start_timeout_ms = 5), acknowledges, slow, &answer) ==
           ES_ETIMEOUT);
    EXPECT(is_quiet());
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
