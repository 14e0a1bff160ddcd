/* event_supervised.c - processes that supervise an event handler, and the end of a manager. */
#include "event.h"
#include "outcome.h"

#define got_told(handler, reason) got(ES_TUPLE(gen_event_EXIT, (handler), (reason)))

STORY(a_process_that_supervises_a_handler_is_told_of_its_crash, "GEV-07")
{
    listen_to_it();
    es_pid m = es_event_start(ES_WITH(.link = true));
    EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler, 1), none, NULL) == ES_OK);
    EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, crash)) == ES_OK);
    EXPECT(got_told(alarm_name(), ES_TUPLE(es_am_EXIT, boom)));
    EXPECT(got_told(ES_TUPLE(alarm_name(), 1), ES_TUPLE(es_am_EXIT, boom)));
}

STORY(a_process_that_supervises_a_handler_is_told_that_it_was_removed, "GEV-08")
{
    es_term out = es_none();
    listen_to_it();
    es_pid m = es_event_start(ES_WITH(.link = true));
    EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_delete(m, ES_HANDLER(alarm_handler), r, &out) == ES_OK);
    EXPECT(got_told(alarm_name(), es_am_normal));
    EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, quit)) == ES_OK);
    EXPECT(got_told(alarm_name(), es_am_normal));
}

static void supervises(es_pid *manager)
{
    EXPECT(es_event_add_supervised(*manager, ES_HANDLER(alarm_handler, es_self()), none, NULL) == ES_OK);
    exits_when_told();
}

STORY(a_handler_is_removed_when_the_process_that_supervises_it_ends, "GEV-09")
{
    static es_pid m;
    m = manager_of_two();
    es_pid owner = es_spawn(supervises, &m);
    EXPECT(heard(alert, started, none));
    tell_to_exit(owner, r);
    EXPECT(heard(alert, ended, ES_TUPLE(es_am_stop, r)));
    EXPECT(heard(alert, es_am_info, ES_TUPLE(es_am_EXIT, owner, r)));
    EXPECT(has(m, ES_LIST(alarm_name(), audit_name())));
}

STORY(a_process_that_supervises_a_handler_is_told_that_it_was_swapped, "GEV-13")
{
    listen_to_it();
    es_pid m = es_event_start(ES_WITH(.link = true));
    EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_swap(m, ES_HANDLER(alarm_handler), r, ES_HANDLER(audit_handler, 1), none, NULL) == ES_OK);
    EXPECT(got_told(alarm_name(), ES_TUPLE(swapped, ES_TUPLE(audit_name(), 1), es_self())));
    EXPECT(es_event_delete(m, ES_HANDLER(audit_handler, 1), r, NULL) == ES_OK);
    /* This process supervises the new handler as it did the old one. */
    EXPECT(got_told(ES_TUPLE(audit_name(), 1), es_am_normal));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_swap_supervised(m, ES_HANDLER(alarm_handler), r, ES_HANDLER(audit_handler), none, NULL) ==
           ES_OK);
    EXPECT(es_event_delete(m, ES_HANDLER(audit_handler), r, NULL) == ES_OK);
    EXPECT(got_told(audit_name(), es_am_normal));
    EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, change_badly)) == ES_OK);
    EXPECT(got_told(alarm_name(), ES_TUPLE(swapped, audit_name(), es_self())));
    EXPECT(got_told(audit_name(), ES_TUPLE(es_am_error, r)));
}

static void starts_one_that_is_linked(es_term to)
{
    es_pid boss;
    es_match(to, &boss);
    es_trap_exit(true);
    es_send(boss, es_event_start(ES_WITH(.link = true)));
    exits_when_told();
}

STORY(a_manager_that_stops_ends_all_handlers, "GEV-17")
{
    es_trap_exit(true);
    es_pid m = manager_of_two();
    EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler, 1), crash_at_end, NULL) == ES_OK);
    EXPECT(es_stop_process(m, r, 5000) == ES_OK);
    EXPECT(is_heard(alert, ended, es_am_stop) && is_heard(alert, ended, es_am_stop));
    EXPECT(is_heard(audit, ended, es_am_stop));
    EXPECT(there_is(ES_TUPLE(gen_event_EXIT, ES_TUPLE(alarm_name(), 1), es_am_shutdown)));
    EXPECT(es_unregister(told) == ES_OK);

    es_pid parent = es_spawn(starts_one_that_is_linked, es_self());
    listen_to_it();
    es_receive
        es_case(&m)
            EXPECT(es_event_add(m, ES_HANDLER(audit_handler), none, NULL) == ES_OK);
    es_ref ref = es_monitor(m);
    tell_to_exit(parent, r);
    EXPECT(heard(audit, ended, es_am_stop));
    EXPECT(got_down(ref, m, r));
}

STORY(a_process_that_supervised_a_handler_is_told_of_the_managers_end_once, "GEV-17")
{
    es_pid m = es_event_start(NULL);
    EXPECT(es_event_add_supervised(m, ES_HANDLER(audit_handler), none, NULL) == ES_OK);
    EXPECT(es_stop_process(m, r, 5000) == ES_OK);
    EXPECT(there_is(ES_TUPLE(gen_event_EXIT, audit_name(), es_am_shutdown)));
    es_trap_exit(true); /* an EXIT that came before would have ended this process */
    EXPECT(is_quiet());
}

/* The manager is linked to its parent. The parent gets that EXIT, besides the message for its handler. */
STORY(a_parent_that_supervises_a_handler_gets_the_managers_exit_too, "GEV-17")
{
    es_trap_exit(true);
    es_pid m = es_event_start(ES_WITH(.link = true));
    EXPECT(es_event_add_supervised(m, ES_HANDLER(audit_handler), none, NULL) == ES_OK);
    EXPECT(es_stop_process(m, r, 5000) == ES_OK);
    EXPECT(there_is(ES_TUPLE(gen_event_EXIT, audit_name(), es_am_shutdown)));
    EXPECT(got_exit(m, r)); /* it comes after the DOWN for which the stop waits */
    EXPECT(is_quiet());
}

static es_pid shared_manager;

/* Supervises the handlers 1 and 2, and exits with what it is told about one of them. */
static void supervises_two(void)
{
    es_term told_of;
    for (int id = 1; id <= 2; id++)
        EXPECT(es_event_add_supervised(shared_manager, ES_HANDLER(plain_handler, id), none, NULL) == ES_OK);
    es_receive
        es_case(ES_TUPLE(gen_event_EXIT, ES_ANY, &told_of))
            es_exit(told_of);
}

SIMULATED_STORY(the_end_of_a_process_removes_all_handlers_that_it_supervised_and_no_other, "")
{
    es_term list = es_none();
    es_pid m = shared_manager = es_event_start(NULL);
    EXPECT(es_event_add_supervised(m, ES_HANDLER(plain_handler, 3), none, NULL) == ES_OK);
    es_pid owner = es_spawn(supervises_two);
    let_all_come_to_rest();
    EXPECT(es_event_add(m, ES_HANDLER(plain_handler, 4), none, NULL) == ES_OK);
    es_send_exit(owner, es_am_kill);
    let_all_come_to_rest();
    EXPECT(es_event_handlers(m, &list) == ES_OK && reads(list, "[{plain_handler,4},{plain_handler,3}]") &&
           is_quiet());
}

SIMULATED_STORY(the_old_supervisor_is_told_who_supervises_the_new_handler, "")
{
    es_ref ref;
    es_pid m = shared_manager = es_event_start(NULL);
    es_spawn_monitor(&ref, supervises_two);
    let_all_come_to_rest();
    EXPECT(es_event_swap_supervised(m, ES_HANDLER(plain_handler, 1), r, ES_HANDLER(audit_handler), none,
                                    NULL) == ES_OK);
    EXPECT(got_down(ref, ES_ANY, ES_TUPLE(swapped, audit_name(), es_self())));
    let_all_come_to_rest();
    EXPECT(has(m, ES_LIST(audit_name())));
}

SIMULATED_STORY(a_handler_that_swaps_itself_keeps_its_place_and_its_supervisor, "")
{
    es_pid m = es_event_start(NULL);
    EXPECT(es_event_add(m, ES_HANDLER(plain_handler, 1), none, NULL) == ES_OK);
    EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_add(m, ES_HANDLER(plain_handler, 2), none, NULL) == ES_OK);
    EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, change)) == ES_OK);
    EXPECT(has(m, ES_LIST(ES_TUPLE(ES_ANY, 2), audit_name(), ES_TUPLE(ES_ANY, 1))));
    EXPECT(got_told(alarm_name(), ES_TUPLE(swapped, audit_name(), es_self())) && is_quiet());
    EXPECT(es_event_delete(m, ES_HANDLER(audit_handler), r, NULL) == ES_OK &&
           got_told(audit_name(), es_am_normal));
}

LOGGED_STORY(a_handler_that_makes_an_error_is_logged_and_one_that_leaves_is_not)
{
    const es_atom orders[] = {quit, crash, nonsense};
    es_pid m = es_event_start(NULL);
    for (int i = 0; i < 3; i++) {
        EXPECT(es_event_add_supervised(m, ES_HANDLER(alarm_handler, i), none, NULL) == ES_OK);
        EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, orders[i])) == ES_OK);
    }
    EXPECT(is_logged("event handler {alarm_handler,1} made an error and is removed: {'EXIT',boom}"));
    EXPECT(is_logged("{alarm_handler,2} made an error and is removed: {bad_return_value,") &&
           times_logged("made an error") == 2);
    EXPECT(got_told(ES_TUPLE(alarm_name(), 2), ES_TUPLE(bad_return_value, ES_ANY)));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
