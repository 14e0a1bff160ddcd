/* event_handler.c - event managers and their handlers: events, calls, crashes and new code. */
#include "event.h"
#include "outcome.h"

STORY(the_handler_that_was_added_last_is_told_first, "GEV-01")
{
    es_term out = es_none();
    int64_t count = 0;
    es_pid m = manager_of_two();
    EXPECT(es_event_notify(m, nop) == ES_OK);
    EXPECT(next_told(alert, heard_of) && next_told(audit, heard_of));
    EXPECT(es_event_notify(m, nop) == ES_OK);
    EXPECT(es_event_call(m, ES_HANDLER(alarm_handler), get, 5000, &out) == ES_OK && es_match(out, &count) &&
           count == 2);
    EXPECT(has(m, ES_LIST(alarm_name(), audit_name())));
}

STORY(handlers_of_one_kind_are_told_apart_by_ids, "GEV-02")
{
    es_term out = es_none();
    int64_t count = 0;
    es_pid m = manager_of_one(none);
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler, 7), none, NULL) == ES_OK);
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler, ES_TUPLE(r, 8)), none, NULL) == ES_OK);
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), second, NULL) == ES_OK);
    EXPECT(has(m, ES_LIST(alarm_name(), ES_TUPLE(alarm_name(), ES_TUPLE(r, 8)), ES_TUPLE(alarm_name(), 7),
                          alarm_name())));
    EXPECT(es_event_call(m, ES_HANDLER(alarm_handler, 7), ES_TUPLE(alert, quit), 20, &out) == ES_ETIMEOUT);
    EXPECT(has(m, ES_LIST(alarm_name(), ES_TUPLE(alarm_name(), ES_TUPLE(r, 8)), alarm_name())));
    EXPECT(es_event_call(m, ES_HANDLER(alarm_handler, ES_TUPLE(r, 8)), get, 5000, &out) == ES_OK &&
           es_match(out, &count) && count == 0);
    EXPECT(es_event_delete(m, ES_HANDLER(alarm_handler), r, NULL) == ES_OK);
    EXPECT(has(m, ES_LIST(ES_TUPLE(alarm_name(), ES_TUPLE(r, 8)), alarm_name())));
}

STORY(a_handler_whose_init_fails_is_not_added, "GEV-03")
{
    es_term why = es_none();
    listen_to_it();
    es_pid m = es_event_start(ES_WITH(.link = true));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), refuse, &why) == ES_EINVAL &&
           es_match(why, ES_TUPLE(es_am_error, r)));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), crash, &why) == ES_EINVAL &&
           es_match(why, ES_TUPLE(es_am_EXIT, boom)));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), bad, &why) == ES_EINVAL &&
           es_match(why, ES_TUPLE(es_am_EXIT, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY))));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), nonsense, &why) == ES_EINVAL &&
           es_match(why, ES_TUPLE(es_am_error, ES_TUPLE(bad_return_value, ES_ANY))));
    EXPECT(has(m, ES_NIL));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), none, &why) == ES_OK);
}

STORY(a_handler_that_crashes_is_removed_and_no_other, "GEV-04")
{
    es_atom how[] = {crash, bad};
    for (int i = 0; i < 2; i++) {
        es_pid m = manager_of_two();
        es_event_notify(m, ES_TUPLE(alert, how[i]));
        EXPECT(heard(alert, heard_of, ES_ANY));
        if (i == 0)
            EXPECT(heard(alert, ended, ES_TUPLE(es_am_error, ES_TUPLE(es_am_EXIT, boom))));
        else
            EXPECT(heard(
                alert, ended,
                ES_TUPLE(es_am_error, ES_TUPLE(es_am_EXIT, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)))));
        EXPECT(heard(audit, heard_of, ES_TUPLE(alert, how[i])));
        EXPECT(has(m, ES_LIST(audit_name())));
        EXPECT(es_unregister(told) == ES_OK);
    }
}

/* Each handler that crashes leaves a clear stack: many crashes in one event do not use it up. */
STORY(all_handlers_may_crash_on_one_event, "GEV-04")
{
    enum { HANDLERS = 200 };
    es_pid m = manager_of_two();
    EXPECT(es_unregister(told) == ES_OK);
    for (int i = 0; i < HANDLERS; i++)
        EXPECT(es_event_add(m, ES_HANDLER(alarm_handler, i), i % 2 ? crash_at_end : none, NULL) == ES_OK);
    EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, crash)) == ES_OK);
    EXPECT(has(m, ES_LIST(audit_name())));
}

/* The current message is handled again, before all that wait. */
STORY(events_stay_in_order_when_a_handler_crashes, "GEV-04")
{
    enum { EVENTS = 300 };
    es_pid m = manager_of_two();
    EXPECT(es_sys_suspend(m) == ES_OK);
    es_event_notify(m, ES_TUPLE(alert, crash));
    for (int i = 0; i < EVENTS; i++)
        es_event_notify(m, i);
    EXPECT(es_sys_resume(m) == ES_OK);
    EXPECT(heard(audit, heard_of, ES_TUPLE(alert, crash)));
    for (int i = 0; i < EVENTS; i++) {
        int64_t n = -1;
        es_receive
            es_case(ES_TUPLE(es_am_event, audit, heard_of, &n))
                EXPECT(n == i);
    }
    EXPECT(is_heard(alert, heard_of, ES_TUPLE(alert, crash)) && !is_heard(alert, heard_of, ES_ANY));
}

STORY(a_handler_that_gives_nonsense_is_removed, "GEV-05")
{
    es_pid m = manager_of_two();
    EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, nonsense)) == ES_OK);
    EXPECT(is_heard(alert, ended, ES_TUPLE(es_am_error, ES_TUPLE(bad_return_value, ES_ANY))));
    EXPECT(has(m, ES_LIST(audit_name())));
}

STORY(a_handler_may_ask_to_be_removed, "GEV-06")
{
    es_term out = es_none();
    es_atom how[] = {quit, early};
    for (int i = 0; i < 2; i++) {
        es_pid m = manager_of_two();
        EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, how[i])) == ES_OK);
        EXPECT(is_heard(alert, ended, remove_handler));
        EXPECT(is_heard(audit, heard_of, ES_ANY));
        EXPECT(has(m, ES_LIST(audit_name())));
        EXPECT(es_unregister(told) == ES_OK);
    }
    es_pid m = manager_of_two();
    EXPECT(es_event_call(m, ES_HANDLER(alarm_handler), quit, 5000, &out) == ES_OK && es_is(out, es_am_ok));
    EXPECT(has(m, ES_LIST(audit_name())) && is_heard(alert, ended, remove_handler));
}

STORY(deleting_a_handler_gives_what_its_terminate_gave, "GEV-10")
{
    es_term out = es_none();
    es_pid m = manager_of_two();
    EXPECT(es_event_delete(m, ES_HANDLER(alarm_handler), r, &out) == ES_OK &&
           es_match(out, ES_TUPLE(alert, 0)));
    EXPECT(is_heard(alert, ended, r));
    EXPECT(es_event_delete(m, ES_HANDLER(alarm_handler), r, &out) == ES_ENOTFOUND &&
           es_match(out, ES_TUPLE(es_am_error, module_not_found)));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), crash_at_end, NULL) == ES_OK);
    EXPECT(es_event_delete(m, ES_HANDLER(alarm_handler), r, &out) == ES_OK &&
           es_match(out, ES_TUPLE(es_am_EXIT, boom)));
    EXPECT(es_event_add(m, ES_HANDLER(plain_handler), none, NULL) == ES_OK);
    EXPECT(es_event_delete(m, ES_HANDLER(plain_handler), r, &out) == ES_OK && es_is(out, es_am_ok));
}

STORY(a_call_that_finds_no_handler_or_breaks_one_gives_an_error, "GEV-14")
{
    es_term out = es_none();
    es_pid m = manager_of_two();
    EXPECT(es_event_call(m, ES_HANDLER(plain_handler), get, 5000, &out) == ES_ENOTFOUND &&
           es_match(out, ES_TUPLE(es_am_error, bad_module)));
    EXPECT(es_event_call(m, ES_HANDLER(alarm_handler), ES_TUPLE(alert, crash), 5000, &out) == ES_ECLOSED &&
           es_match(out, ES_TUPLE(es_am_EXIT, boom)));
    EXPECT(has(m, ES_LIST(audit_name())));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_call(m, ES_HANDLER(alarm_handler), ES_TUPLE(alert, nonsense), 5000, &out) == ES_ECLOSED &&
           es_match(out, ES_TUPLE(bad_return_value, ES_ANY)));
    EXPECT(has(m, ES_LIST(audit_name())));
    EXPECT(es_event_call(m, ES_HANDLER(audit_handler), get, 5000, &out) == ES_ECLOSED &&
           es_match(out, ES_TUPLE(es_am_undef, get)));
    EXPECT(has(m, ES_LIST(audit_name()))); /* a handler that does not know a request stays */
    EXPECT(es_event_call(dead_pid(), ES_HANDLER(alarm_handler), get, 5000, &out) == ES_ECLOSED &&
           es_is(out, es_am_noproc));
}

STORY(sync_notify_comes_back_when_all_are_done, "GEV-15")
{
    es_pid m = manager_of_two();
    EXPECT(es_event_sync_notify(m, nop) == ES_OK);
    EXPECT(is_heard(alert, heard_of, nop) && is_heard(audit, heard_of, nop));
}

STORY(a_dead_manager_is_notified_in_vain, "GEV-16")
{
    EXPECT(es_event_notify(dead_pid(), nop) == ES_OK);
    EXPECT(es_event_notify(a_manager, nop) == ES_OK);
    EXPECT(es_event_sync_notify(a_manager, nop) == ES_ECLOSED);
}

static void sends_exit(es_term to)
{
    es_pid pid;
    if (es_get_pid(to, &pid))
        es_send_exit(pid, r);
}

STORY(other_messages_are_told_to_info, "GEV-18")
{
    es_pid m = manager_of_one(none);
    es_pid other = es_spawn(waits);
    es_send(m, nop);
    EXPECT(heard(alert, es_am_info, nop));
    es_spawn(sends_exit, m);
    EXPECT(heard(alert, es_am_info, ES_TUPLE(es_am_EXIT, ES_ANY, r)));
    es_send(m, ES_TUPLE(other, 1, 2));
    EXPECT(heard(alert, es_am_info, ES_TUPLE(other, 1, 2)));
    es_cast(m, nop);
    EXPECT(heard(alert, es_am_info, ES_TUPLE(es_am_gen_cast, nop)));
    EXPECT(es_is_alive(m));
}

/* These are the messages of an Erlang node. */
STORY(a_manager_knows_erlangs_own_messages, "")
{
    es_pid m = manager_of_two();
    es_ref tag = es_make_ref();
    es_send(m, ES_TUPLE(es_am_notify, nop));
    EXPECT(heard(alert, heard_of, nop) && heard(audit, heard_of, nop));
    es_send(m, ES_TUPLE(es_self(), ES_TUPLE(es_self(), tag), ES_TUPLE(sync_notify, nop)));
    EXPECT(got(ES_TUPLE(tag, es_am_ok)));
    es_send(m, ES_TUPLE(es_self(), ES_TUPLE(es_self(), tag), which_handlers));
    EXPECT(got(ES_TUPLE(tag, ES_LIST(alarm_name(), audit_name()))));
    es_send(m, ES_TUPLE(es_self(), ES_TUPLE(es_self(), tag), ES_TUPLE(es_am_call, alarm_name(), get)));
    EXPECT(got(ES_TUPLE(tag, 2)));
    es_send(m, ES_TUPLE(es_self(), ES_TUPLE(es_self(), tag), ES_TUPLE(es_am_call, audit, get)));
    EXPECT(got(ES_TUPLE(tag, ES_TUPLE(es_am_error, bad_module))));
    EXPECT(es_is(es_call(m, ES_TUPLE(sync_notify, nop), 5000), es_am_ok));
}

STORY(the_states_of_handlers_can_be_seen_and_replaced, "SYS-03")
{
    es_term state = es_none(), out = es_none();
    int64_t count = 0;
    es_pid m = manager_of_one(none);
    EXPECT(es_event_add(m, ES_HANDLER(plain_handler, 3), none, NULL) == ES_OK);
    EXPECT(es_sys_get_state(m, &state) == ES_OK);
    EXPECT(es_match(state, ES_LIST(ES_TUPLE(ES_ANY, 3, es_am_undefined),
                                   ES_TUPLE(alarm_name(), es_am_false, ES_TUPLE(ES_ANY, 0, 0)))));
    EXPECT(es_sys_replace_state(
               m, ES_LIST(ES_TUPLE(alarm_name(), es_am_false, ES_TUPLE(alarms_tag, 9, 0)))) == ES_OK);
    EXPECT(es_event_call(m, ES_HANDLER(alarm_handler), get, 5000, &out) == ES_OK && es_match(out, &count) &&
           count == 9);
    EXPECT(es_sys_replace_state(m, ES_LIST(ES_TUPLE(alarm_name(), 77, r))) == ES_EINVAL);
}

/* The argument is the answer to a change of code. */
typedef struct {
    int64_t answer;
} changer;

static es_answer changer_init(changer *self, es_term args)
{
    return es_get_int64(args, &self->answer) ? es_ok() : es_stop(bad);
}

static es_err changer_code_change(changer *self, es_term old, es_term extra)
{
    tell(change, told, es_lend(ES_TUPLE(self->answer, old, extra)));
    return (es_err)self->answer;
}
ES_EVENT_HANDLER(changer_handler, changer, .init = changer_init, .code_change = changer_code_change);

STORY(a_handler_that_refuses_new_code_is_heard_wherever_it_stands, "")
{
    listen_to_it();
    for (int refuses = 0; refuses < 3; refuses++) {
        es_pid m = es_event_start(ES_WITH(.link = true));
        for (int i = 0; i < 3; i++)
            EXPECT(es_event_add(m, ES_HANDLER(changer_handler, i), i == refuses ? ES_EINVAL : ES_OK, NULL) ==
                   ES_OK);
        EXPECT(es_sys_suspend(m) == ES_OK && es_sys_change_code(m, second, r) == ES_EINVAL);
        for (int i = 2; i >= 0; i--)
            EXPECT(heard(change, told, ES_TUPLE(i == refuses ? ES_EINVAL : ES_OK, second, r)));
    }
}

/* ------------------------------------------------------------ typed messages */

typedef struct {
    int64_t n;
} parcel;
ES_STRUCT(parcel, n);

typedef struct {
    int64_t nothing;
} grabber;

static es_answer crashing_info(grabber *self, es_term message)
{
    (void)self;
    es_free(es_struct_of(parcel, message));
    es_exit(boom);
}

static es_answer telling_info(grabber *self, es_term message)
{
    int64_t n = -1;
    (void)self;
    es_match(message, ES_TUPLE(ES_ANY, &n));
    parcel *given = es_struct_of(parcel, message);
    tell(second, told, es_lend(ES_TUPLE(n, given ? given->n : -1)));
    es_free(given);
    return es_noreply();
}
ES_EVENT_HANDLER(crashing, grabber, .info = crashing_info);
ES_EVENT_HANDLER(telling, grabber, .info = telling_info);

STORY(a_handler_that_takes_a_parcel_and_crashes_mixes_nothing_up, "")
{
    listen_to_it();
    es_pid manager = es_event_start(NULL);
    EXPECT(es_event_add(manager, ES_HANDLER(telling), none, NULL) == ES_OK);
    EXPECT(es_event_add(manager, ES_HANDLER(crashing), none, NULL) == ES_OK);
    EXPECT(es_suspend(manager) == ES_OK);
    for (int i = 1; i <= 2; i++) {
        parcel *given = es_new(parcel);
        given->n = i;
        es_give(manager, given);
    }
    EXPECT(es_resume(manager) == ES_OK);
    EXPECT(heard(second, told, ES_TUPLE(1, 1)));
    EXPECT(heard(second, told, ES_TUPLE(2, 2)));
    EXPECT(is_quiet());
}

/* ------------------------------------------------------------ answers that only a server may give */

static es_answer wishes(grabber *self, es_term what)
{
    (void)self;
    if (es_is(what, es_am_timeout))
        return es_with_timeout(es_ok(), 10);
    if (es_is(what, second))
        return es_with_continue(es_ok(), 0);
    return es_is(what, quit) ? es_remove_handler() : es_ok();
}

static es_answer answers_later(grabber *self, es_term request, es_from from)
{
    (void)self, (void)request;
    es_send(told, from);
    return es_noreply();
}

static es_term gives_nothing(grabber *self, es_term why)
{
    (void)self, (void)why;
    return es_none();
}

ES_EVENT_HANDLER(wishing, grabber, .init = wishes, .event = wishes, .call = answers_later,
                 .terminate = gives_nothing);

SIMULATED_STORY(a_handler_has_no_idle_time_and_no_continue, "")
{
    const es_atom refused[] = {es_am_timeout, second, quit};
    es_term out = es_none();
    es_pid m = es_event_start(NULL);
    for (int i = 0; i < 3; i++) {
        EXPECT(es_event_add(m, ES_HANDLER(wishing), refused[i], NULL) == ES_EINVAL &&
               detail_has("bad_return_value"));
        EXPECT(es_event_add(m, ES_HANDLER(wishing), nop, NULL) == ES_OK &&
               es_event_sync_notify(m, nop) == ES_OK);
        EXPECT(has(m, ES_LIST(ES_ANY)) && es_event_sync_notify(m, refused[i]) == ES_OK && has(m, ES_NIL));
    }
    EXPECT(es_event_add(m, ES_HANDLER(wishing), nop, NULL) == ES_OK);
    EXPECT(es_event_delete(m, ES_HANDLER(wishing), r, &out) == ES_OK && es_is(out, es_am_ok));
}

static void calls_the_wishing_handler(es_term manager)
{
    es_term out = es_none();
    EXPECT(es_event_call(manager, ES_HANDLER(wishing), get, 1000, &out) == ES_OK);
    es_exit(out);
}

SIMULATED_STORY(another_process_may_answer_the_call_of_a_handler_later, "")
{
    es_ref ref;
    es_term from;
    es_pid m = manager_of_one(none);
    EXPECT(es_event_add(m, ES_HANDLER(wishing), nop, NULL) == ES_OK);
    es_spawn_monitor(&ref, calls_the_wishing_handler, m);
    es_receive
        es_case(&from) {
            EXPECT(es_event_sync_notify(m, nop) == ES_OK);
            es_reply_to(from, r);
        }
    EXPECT(got_down(ref, ES_ANY, r));
}

ES_ATOMS(get_modules, add_handler);

SIMULATED_STORY(a_manager_lists_its_modules_refuses_an_unknown_one_and_stops_on_request, "")
{
    es_pid m = manager_of_one(none);
    es_ref ref = es_monitor(m);
    EXPECT(es_event_add(m, ES_HANDLER(plain_handler, 7), none, NULL) == ES_OK);
    EXPECT(reads(es_call(m, get_modules, 100), "[plain_handler,alarm_handler]"));
    EXPECT(reads(es_call(m, ES_TUPLE(add_handler, nop, none), 100), "{'EXIT',{undef,nop}}"));
    EXPECT(es_is(es_call(m, es_am_stop, 100), es_am_ok) && is_heard(alert, ended, es_am_stop) &&
           got_down(ref, m, es_am_normal));
}

SIMULATED_STORY(a_second_handler_of_the_same_name_is_refused, "")
{
    es_event_handler twin = plain_handler;
    es_pid m = manager_of_one(none);
    EXPECT(es_event_add(m, ES_HANDLER(twin), none, NULL) == ES_ETAKEN &&
           es_event_delete(m, ES_HANDLER(twin), r, NULL) == ES_ETAKEN);
    EXPECT(es_event_swap(m, ES_HANDLER(alarm_handler), r, ES_HANDLER(twin), none, NULL) == ES_ETAKEN);
    EXPECT(has(m, ES_LIST(alarm_name())));
}

SIMULATED_STORY(each_valid_state_of_a_list_is_taken_by_the_handler_with_its_id, "")
{
    es_term state = es_none();
    es_pid m = manager_of_one(none);
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler, 7), none, NULL) == ES_OK);
    EXPECT(es_sys_replace_state(m, r) == ES_EINVAL && es_sys_replace_state(m, ES_LIST(r)) == ES_EINVAL);
    EXPECT(es_sys_replace_state(m, ES_LIST(ES_TUPLE(alarm_name(), es_am_false, r),
                                           ES_TUPLE(alarm_name(), 7, ES_TUPLE(alarms_tag, 9, 0)))) ==
           ES_EINVAL);
    EXPECT(es_sys_get_state(m, &state) == ES_OK &&
           reads(state, "[{alarm_handler,7,{alarms,9,0}},{alarm_handler,false,{alarms,0,0}}]"));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
