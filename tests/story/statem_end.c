/* statem_end.c - how a state machine ends, hibernates, and refuses events. */
#include "statem.h"
#include "outcome.h"
#include "process_memory.h"

/* The machine gets `request`, tells `told`, and ends with `reason`. */
#define ends_by(machine, enters, request, told, reason)          \
    do {                                                         \
        es_pid ends_by_pid = begun((machine), (enters));         \
        es_ref ends_by_ref = es_monitor(ends_by_pid);            \
        es_cast(ends_by_pid, (request));                         \
        EXPECT(is_told(told));                                   \
        bool is_so = got_down(ends_by_ref, ends_by_pid, reason); \
        EXPECT(is_so);                                           \
    } while (0)

MACHINE(an_action_that_makes_no_sense_ends_the_machine, "GST-23")
{
    ends_by(machine, ES_NIL, DO(a, AFTER(es_am_state_timeout, -5, t)),
            "s1 cast a; s1 terminate {bad_action_from_state_function,{state_timeout,-5,t}}",
            ES_TUPLE(bad_action_from_state_function, ES_TUPLE(es_am_state_timeout, -5, t)));
    ends_by(machine, ES_NIL, DO(a, ES_TUPLE(named, x, -5, t)),
            "s1 cast a; s1 terminate {bad_action_from_state_function,{{timeout,x},-5,t}}", ES_ANY);
    ends_by(machine, ES_NIL, DO(a, ES_TUPLE(insert, bogus, b)),
            "s1 cast a; s1 terminate {bad_action_from_state_function,{next_event,99,b}}",
            ES_TUPLE(bad_action_from_state_function, ES_TUPLE(next_event, 99, b)));
    ends_by(machine, ES_NIL, DO(a, ES_TUPLE(insert, es_am_call, b)),
            "s1 cast a; s1 terminate {bad_action_from_state_function,{next_event,call,b}}", ES_ANY);
}

MACHINE(a_callback_that_returns_nonsense_ends_the_machine, "GST-24")
{
    ends_by(machine, ES_NIL, DO(a, nonsense),
            "s1 cast a; s1 terminate {bad_return_from_state_function,undefined}",
            ES_TUPLE(bad_return_from_state_function, es_am_undefined));
    ends_by(machine, ES_NIL, DO(a, ignore), "s1 cast a; s1 terminate {bad_return_from_state_function,ignore}",
            ES_TUPLE(bad_return_from_state_function, ignore));
}

MACHINE(what_may_not_be_done_while_a_state_is_entered, "GST-25 GST-26")
{
    ends_by(machine, ES_LIST(ES_TUPLE(s2, ES_LIST(postpone))), GO(a, s2),
            "s1 cast a; s2 enter s1; s2 terminate {bad_state_enter_action_from_state_function,postpone}",
            ES_TUPLE(bad_state_enter_action_from_state_function, postpone));
    ends_by(machine, ES_LIST(ES_TUPLE(s2, ES_LIST(ES_TUPLE(insert, internal, b)))), GO(a, s2),
            "s1 cast a; s2 enter s1; "
            "s2 terminate {bad_state_enter_action_from_state_function,{next_event,internal,b}}",
            ES_TUPLE(bad_state_enter_action_from_state_function, ES_TUPLE(next_event, internal, b)));
    ends_by(machine, ES_LIST(ES_TUPLE(s2, ES_LIST(ES_TUPLE(next, s1)))), GO(a, s2),
            "s1 cast a; s2 enter s1; "
            "s2 terminate {bad_state_enter_return_from_state_function,{next_state,s1}}",
            ES_TUPLE(bad_state_enter_return_from_state_function, ES_TUPLE(next_state, s1)));
}

STORY(a_state_that_is_not_listed_is_named, "")
{
    es_bin text = {0};
    es_ref ref;
    es_pid pid = begun(&with_functions, ES_NIL);
    ref = es_monitor(pid);
    es_cast(pid, GO(a, unlisted));
    EXPECT(is_told("s1 cast a"));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY,
                         ES_TUPLE(bad_return_from_state_function, ES_TUPLE(next_state, &text))))
            EXPECT(memmem(text.data, text.size, "is not in ES_STATES() of with_functions", 39));
    EXPECT(got(ES_TUPLE(heard, ES_ANY))); /* terminate */
}

MACHINE(a_machine_stops_by_itself, "GST-27")
{
    ends_by(machine, ES_NIL, DO(a, ES_TUPLE(next, s2), ES_TUPLE(stop, es_am_normal)),
            "s1 cast a; s1 terminate normal", es_am_normal);
    ends_by(machine, ES_NIL, DO(a, ES_TUPLE(stop, ES_TUPLE(r, 1))), "s1 cast a; s1 terminate {r,1}",
            ES_TUPLE(r, 1));
    ends_by(machine, ES_NIL, DO(a, crash), "s1 cast a; s1 terminate boom", boom);
    ends_by(machine, ES_LIST(ES_TUPLE(s2, ES_LIST(ES_TUPLE(stop, r)))), GO(a, s2),
            "s1 cast a; s2 enter s1; s2 terminate r", r);
    es_pid pid = begun(machine, ES_NIL);
    EXPECT(es_stop_process(pid, es_am_normal, 5000) == ES_OK);
    EXPECT(is_told("s1 terminate normal"));
}

MACHINE(a_machine_that_stops_may_answer_before, "GST-28")
{
    es_pid pid = begun(machine, ES_NIL);
    es_ref ref = es_monitor(pid);
    EXPECT(es_is(es_call(pid, DO(a, ES_TUPLE(stop_reply, r, x)), 5000), x));
    EXPECT(is_told("s1 call a; s1 terminate r"));
    EXPECT(got_down(ref, pid, r));
}

MACHINE(callers_of_postponed_calls_hear_of_the_end, "GST-29")
{
    es_ref first, second;
    es_pid pid = begun(machine, ES_NIL);
    es_spawn_monitor(&first, calls, ES_TUPLE(pid, WAIT(p)));
    EXPECT(is_told("s1 call p"));
    es_spawn_monitor(&second, calls, ES_TUPLE(pid, WAIT(q)));
    EXPECT(is_told("s1 call q"));
    es_cast(pid, DO(a, ES_TUPLE(stop, r)));
    EXPECT(got_down(first, ES_ANY, r) && got_down(second, ES_ANY, r));
    EXPECT(is_told("s1 cast a; s1 terminate r"));
}

MACHINE(a_machine_that_hibernates_wakes_on_an_event, "GST-30")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, AFTER(es_am_timeout, 0, t)));
    EXPECT(is_told("s1 cast a; s1 timeout t"));
    EXPECT(es_is(es_call(pid, DO(b, ES_TUPLE(reply, x)), 5000), x));
    const int64_t before = memory_when_waiting(pid);
    EXPECT(es_is(es_call(pid, DO(c, hibernate, ES_TUPLE(reply, x)), 5000), x));
    EXPECT(es_is(es_call(pid, DO(d, ES_TUPLE(reply, x)), 5000), x));
    EXPECT(memory_when_waiting(pid) < before);
    EXPECT(is_told("s1 call b; s1 call c; s1 call d"));
    /* The time-out wakes the machine, not a message. */
    es_cast(pid, DO(a, hibernate, ES_TUPLE(named, x, 3, p)));
    EXPECT(is_told("s1 cast a; s1 named x p"));
}

STORY(init_may_not_want_to, "")
{
    es_term why = es_none();
    es_pid pid;
    for (int style = 0; style < 2; style++) {
        const es_behaviour *machine = styles[style];
        EXPECT(es_try_start(NULL, machine, ES_TUPLE(es_self(), ES_LIST(ignore), ES_NIL), &pid, &why) ==
               ES_EIGNORE);
        EXPECT(es_try_start(NULL, machine, ES_TUPLE(es_self(), ES_LIST(ES_TUPLE(stop, r)), ES_NIL), &pid,
                            &why) == ES_ECLOSED &&
               es_is(why, r));
        EXPECT(es_try_start(NULL, machine, ES_TUPLE(es_self(), ES_LIST(nonsense), ES_NIL), &pid, &why) ==
                   ES_ECLOSED &&
               es_match(why, ES_TUPLE(bad_return_from_init, es_am_undefined)));
        EXPECT(es_try_start(NULL, machine, ES_TUPLE(es_self(), ES_LIST(crash), ES_NIL), &pid, &why) ==
                   ES_ECLOSED &&
               es_is(why, boom));
    }
    EXPECT(is_quiet());
}

MACHINE(what_a_state_does_not_know, "")
{
    es_term out = es_none();
    es_pid pid = begun(machine, ES_NIL);
    EXPECT(es_try_call(pid, DO(a, unknown), 5000, &out) == ES_ECLOSED &&
           es_match(out, ES_TUPLE(es_am_undef, ES_TUPLE(a, ES_ANY))));
    es_cast(pid, DO(b, unknown));
    EXPECT(es_is(es_call(pid, DO(c, ES_TUPLE(reply, x)), 5000), x));
    EXPECT(is_told("s1 call a; s1 cast b; s1 call c"));
}

MACHINE(an_answer_is_for_servers, "")
{
    ends_by(machine, ES_NIL, DO(a, answer_now), "s1 cast a; s1 terminate {badarg,statem}",
            ES_TUPLE(es_am_badarg, ES_ANY));
}

STORY(actions_are_for_machines, "")
{
    es_ref ref;
    es_spawn_monitor(&ref, es_postpone);
    EXPECT(got(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_TUPLE(es_am_badarg, ES_ANY))));
}

/* ---- the limits of actions and of states ---- */

SIMULATED_MACHINE(the_first_time_below_an_update_is_no_time, "")
{
    ends_by(machine, ES_NIL, DO(a, AFTER(es_am_timeout, -3, t)),
            "s1 cast a; s1 terminate {bad_action_from_state_function,{timeout,-3,t}}", ES_ANY);
}

SIMULATED_MACHINE(time_outs_may_be_inserted_as_events, "")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, ES_TUPLE(insert, es_am_timeout, b), ES_TUPLE(insert, es_am_state_timeout, c)));
    EXPECT(is_told("s1 cast a; s1 timeout b; s1 state_timeout c"));
}

SIMULATED_MACHINE(a_named_time_out_that_is_postponed_keeps_its_name, "")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, ES_TUPLE(named, x, 5, WAIT(p))));
    EXPECT(is_told("s1 cast a; s1 named x p"));
    es_cast(pid, GO(b, s2));
    EXPECT(is_told("s1 cast b; s2 enter s1; s2 named x p"));
}

SIMULATED_MACHINE(a_machine_that_hibernates_keeps_its_postponed_events, "")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, WAIT(p));
    es_cast(pid, DO(a, hibernate));
    es_cast(pid, GO(b, s2));
    EXPECT(is_told("s1 cast p; s1 cast a; s1 cast b; s2 enter s1; s2 cast p"));
}

LOGGED_STORY(an_unknown_event_is_logged_by_its_type_and_an_entry_is_not)
{
    es_pid pid = begun(&with_functions, ES_LIST(ES_TUPLE(s1, ES_LIST(unknown))));
    es_cast(pid, DO(a, unknown, ES_TUPLE(insert, internal, b)));
    es_send(pid, DO(c, unknown));
    EXPECT(is_told("s1 cast a; s1 internal b; s1 info c") && times_logged("has no clause") == 2);
    EXPECT(is_logged("gen_statem with_functions has no clause for the cast {a,") &&
           is_logged("for the message {c,"));
}

typedef struct {
    int entries;
} counted;

/* Goes to the state {p, Content} at a call, and answers how often it was entered. An entry from {p, repeat}
 * is repeated until that number is 9. A cast inserts an event of the type that it names. */
static es_step counts_entries(counted *self, const es_event *event, es_term state)
{
    int64_t type;
    EXPECT(es_is_none(event->name) && es_is_none(event->from) == (event->type != ES_EVENT_CALL));
    if (event->type == ES_EVENT_ENTER)
        return ++self->entries < 9 && es_match(event->content, ES_TUPLE(p, repeat)) ? es_repeat_state()
                                                                                    : es_next_state(state);
    if (event->type == ES_EVENT_CAST && es_match(event->content, &type))
        es_next_event((es_event_type)type, x);
    if (event->type != ES_EVENT_CALL)
        return es_keep_state();
    es_reply_to(event->from, self->entries);
    return es_next_state(ES_TUPLE(p, event->content));
}

static es_step stays(counted *self, const es_event *event)
{
    (void)self;
    return es_next_state(event->content);
}

ES_STATEM(counting_machine, counted, .handle_event = counts_entries, .enter = true);
ES_STATEM(staying_machine, counted, .states = ES_STATES(stays));
ES_STATEM(machine_of_both_kinds, counted, .states = ES_STATES(stays), .handle_event = counts_entries);
ES_STATEM(machine_of_no_kind, counted, .enter = true);

SIMULATED_STORY(an_equal_term_is_the_same_state_and_an_entry_may_be_repeated, "")
{
    const es_atom states[] = {a, a, repeat, b, b};
    static const int entries_before[] = {1, 2, 2, 3, 9};
    es_pid pid = es_start(&counting_machine, x);
    for (int i = 0; i < 5; i++)
        EXPECT(es_match(es_call(pid, states[i], 100), entries_before[i]));
}

SIMULATED_STORY(neither_an_entry_nor_a_named_time_out_can_be_inserted, "")
{
    for (int type = ES_EVENT_INTERNAL; type <= ES_EVENT_ENTER; type++) {
        es_pid pid = es_start(&counting_machine, x);
        es_cast(pid, type);
        let_all_come_to_rest();
        EXPECT(es_is_alive(pid) == (type <= ES_EVENT_STATE_TIMEOUT));
    }
}

SIMULATED_STORY(a_machine_has_either_functions_or_terms_as_states, "")
{
    es_term why = es_none();
    EXPECT(es_pid_is_none(es_start(&machine_of_both_kinds, x)) && detail_has("badarg"));
    EXPECT(es_pid_is_none(es_start(&machine_of_no_kind, x)) && detail_has("badarg"));
    EXPECT(es_try_call(es_start(&staying_machine, x), s2, 100, &why) == ES_ECLOSED);
    EXPECT(reads(why, "{bad_return_from_state_function,{next_state,s2}}"));
}

SIMULATED_STORY(a_state_stays_when_the_data_beside_its_replacement_are_refused, "")
{
    es_term state = es_none();
    es_pid pid = begun(&with_functions, ES_NIL);
    EXPECT(es_sys_replace_state(pid, ES_TUPLE(s2, x)) == ES_EINVAL &&
           es_sys_replace_state(pid, s2) == ES_EINVAL);
    EXPECT(es_sys_get_state(pid, &state) == ES_OK && reads(state, "{s1,undefined}"));
    EXPECT(es_sys_replace_state(pid, ES_TUPLE(s2, es_am_undefined)) == ES_OK);
    EXPECT(es_sys_get_state(pid, &state) == ES_OK && reads(state, "{s2,undefined}"));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
