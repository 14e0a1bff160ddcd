/* statem_event.c - how a state machine changes its state, and in which order it handles events. */
#include "statem.h"

/* ------------------------------------------------------------ states */

MACHINE(the_first_state_is_entered_from_itself, "GST-01")
{
    begun(machine, ES_NIL);
}

MACHINE(going_where_it_is_changes_nothing, "GST-02")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, WAIT(p)), es_cast(pid, DO(a, AFTER(es_am_state_timeout, 5, t))),
             es_cast(pid, GO(b, s1)));
    EXPECT(is_told("s1 cast p; s1 cast a; s1 cast b; s1 state_timeout t"));
}

MACHINE(repeating_a_state_enters_it_and_no_more, "GST-03")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, WAIT(p)), es_cast(pid, DO(a, AFTER(es_am_state_timeout, 5, t))),
             es_cast(pid, DO(b, repeat)));
    EXPECT(is_told("s1 cast p; s1 cast a; s1 cast b; s1 enter s1; s1 state_timeout t"));
}

MACHINE(keeping_a_state_does_neither, "GST-04")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, WAIT(p)), es_cast(pid, DO(a, AFTER(es_am_state_timeout, 5, t))),
             es_cast(pid, b));
    EXPECT(is_told("s1 cast p; s1 cast a; s1 cast b; s1 state_timeout t"));
}

MACHINE(a_change_enters_the_other_state, "")
{
    es_pid pid = begun(machine, ES_LIST(ES_TUPLE(s2, ES_LIST(AFTER(es_am_state_timeout, 0, t)))));
    together(pid, es_cast(pid, GO(a, s2)), es_cast(pid, b));
    EXPECT(is_told("s1 cast a; s2 enter s1; s2 state_timeout t; s2 cast b"));
}

/* ------------------------------------------------------------ events */

MACHINE(inserted_events_come_in_their_order_before_all_others, "GST-05")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid,
             es_cast(pid, DO(x, ES_TUPLE(insert, internal, a), ES_TUPLE(insert, es_am_cast, b),
                             ES_TUPLE(insert, es_am_info, c))),
             es_cast(pid, y));
    EXPECT(is_told("s1 cast x; s1 internal a; s1 cast b; s1 info c; s1 cast y"));
}

MACHINE(inserted_by_an_inserted_one_comes_before_the_rest, "")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(x, ES_TUPLE(insert, internal, DO(a, ES_TUPLE(insert, internal, b))),
                    ES_TUPLE(insert, internal, c)));
    EXPECT(is_told("s1 cast x; s1 internal a; s1 internal b; s1 internal c"));
}

MACHINE(postponed_events_come_after_the_change_in_their_order, "GST-06 GST-08")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, WAIT(p)), es_cast(pid, WAIT(q)), es_cast(pid, a), es_cast(pid, GO(b, s2)),
             es_cast(pid, c), es_cast(pid, GO(d, s1)));
    EXPECT(
        is_told("s1 cast p; s1 cast q; s1 cast a; s1 cast b; s2 enter s1; s2 cast p; s2 cast q; s2 cast c"));
    EXPECT(is_told("s2 cast d; s1 enter s2"));
}

MACHINE(inserted_events_come_before_postponed_ones, "GST-07")
{
    es_pid pid = begun(machine, ES_NIL);
    together(
        pid, es_cast(pid, WAIT(p)),
        es_cast(pid, DO(b, ES_TUPLE(next, s2), ES_TUPLE(insert, internal, a), ES_TUPLE(insert, internal, c))),
        es_cast(pid, d));
    EXPECT(is_told("s1 cast p; s1 cast b; s2 enter s1; s2 internal a; s2 internal c; s2 cast p; s2 cast d"));
}

MACHINE(an_event_that_changes_the_state_may_be_postponed, "")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, ES_TUPLE(p, s1, ES_LIST(postpone, ES_TUPLE(next, s2)), ES_NIL));
    EXPECT(is_told("s1 cast p; s2 enter s1; s2 cast p"));
}

MACHINE(the_answer_to_a_postponed_call_whose_caller_is_gone_goes_nowhere, "GST-09")
{
    es_term out = es_none();
    es_pid pid = begun(machine, ES_NIL);
    EXPECT(es_try_call(pid, ES_TUPLE(c, s1, ES_LIST(postpone), ES_LIST(ES_TUPLE(reply, x))), 3, &out) ==
           ES_ETIMEOUT);
    es_cast(pid, GO(a, s2));
    EXPECT(is_told("s1 call c; s1 cast a; s2 enter s1; s2 call c"));
    EXPECT(is_quiet());
    EXPECT(es_is(es_call(pid, DO(d, ES_TUPLE(reply, y)), 5000), y));
    EXPECT(is_told("s2 call d"));
}

MACHINE(a_postponed_call_is_answered_later, "")
{
    es_ref ref;
    es_pid pid = begun(machine, ES_NIL);
    es_spawn_monitor(&ref, calls,
                     ES_TUPLE(pid, ES_TUPLE(c, s1, ES_LIST(postpone), ES_LIST(ES_TUPLE(reply, x)))));
    EXPECT(is_told("s1 call c"));
    es_cast(pid, GO(a, s2));
    EXPECT(got_down(ref, ES_ANY, es_am_normal));
    EXPECT(is_told("s1 cast a; s2 enter s1; s2 call c"));
}

MACHINE(an_inserted_call_is_answered, "")
{
    es_pid pid = begun(machine, ES_NIL);
    EXPECT(es_is(es_call(pid, DO(a, ES_TUPLE(call_of, DO(b, ES_TUPLE(reply, x)))), 5000), x));
    EXPECT(is_told("s1 call a; s1 call b"));
}

MACHINE(each_event_has_its_type_and_its_content, "GST-21 GST-22")
{
    es_pid pid = begun(machine, ES_NIL);
    EXPECT(es_is(es_call(pid, DO(a, ES_TUPLE(reply, x)), 5000), x));
    es_cast(pid, b);
    es_send(pid, c);
    es_send(pid, ES_TUPLE(es_am_timeout, es_make_ref(), d));
    es_cast(pid, DO(p, ES_TUPLE(insert, internal, a), ES_TUPLE(named, ES_TUPLE(x, 1), 0, q),
                    AFTER(es_am_state_timeout, 0, t)));
    EXPECT(is_told("s1 call a; s1 cast b; s1 info c; s1 info timeout; s1 cast p; s1 internal a"));
    EXPECT(is_told("s1 named {x,1} q; s1 state_timeout t"));
    es_cast(pid, DO(p, AFTER(es_am_timeout, 0, "bytes")));
    EXPECT(is_told("s1 cast p; s1 timeout <<\"bytes\">>"));
}

MACHINE(a_call_is_answered_once, "GST-32")
{
    es_pid pid = begun(machine, ES_NIL);
    EXPECT(es_is(es_call(pid, DO(a, ES_TUPLE(reply, x), ES_TUPLE(reply, y)), 5000), x));
    EXPECT(es_is(es_call(pid, DO(b, ES_TUPLE(reply, c)), 5000), c));
    EXPECT(is_told("s1 call a; s1 call b"));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
