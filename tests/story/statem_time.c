/* statem_time.c - the time-outs of a state machine. */
#include "statem.h"

/* Waits for events that must not come. */
static void later(void)
{
    es_sleep(50);
}

MACHINE(a_state_timeout_comes_once, "GST-10")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, AFTER(es_am_state_timeout, 3, t)));
    EXPECT(is_told("s1 cast a; s1 state_timeout t"));
}

MACHINE(a_change_ends_the_state_timeout, "GST-11")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, DO(a, AFTER(es_am_state_timeout, 3, t))), es_cast(pid, GO(b, s2)));
    EXPECT(is_told("s1 cast a; s1 cast b; s2 enter s1"));
    later();
}

MACHINE(a_new_state_timeout_takes_the_place_of_the_old_one, "GST-12")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, DO(a, AFTER(es_am_state_timeout, 3, t))),
             es_cast(pid, DO(b, AFTER(es_am_state_timeout, 4, p), AFTER(es_am_state_timeout, 5, u))));
    EXPECT(is_told("s1 cast a; s1 cast b; s1 state_timeout u"));
    later();
}

SIMULATED_MACHINE(an_update_changes_the_content_and_not_the_time, "GST-13")
{
    es_pid pid = begun(machine, ES_NIL);
    int64_t begun_ns = es_now_ns();
    es_cast(pid, DO(a, AFTER(es_am_state_timeout, 20, t), ES_TUPLE(named, x, 30, p)));
    es_sleep(10);
    es_cast(pid, DO(b, AFTER(es_am_state_timeout, update, u)));
    EXPECT(is_told("s1 cast a; s1 cast b; s1 state_timeout u"));
    EXPECT(es_now_ns() - begun_ns == 20000000);
    es_cast(pid, DO(c, ES_TUPLE(named, x, update, q)));
    EXPECT(is_told("s1 cast c; s1 named x q"));
    EXPECT(es_now_ns() - begun_ns == 30000000);
    /* No time-out runs, so this one comes at once. */
    es_cast(pid, DO(d, AFTER(es_am_state_timeout, update, t)));
    EXPECT(is_told("s1 cast d; s1 state_timeout t"));
    EXPECT(es_now_ns() - begun_ns == 30000000);
}

MACHINE(a_timeout_may_be_cancelled, "GST-14")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, DO(a, AFTER(es_am_state_timeout, 3, t))),
             es_cast(pid, DO(b, ES_TUPLE(cancel, es_am_state_timeout))),
             es_cast(pid, DO(c, AFTER(es_am_state_timeout, 3, t))),
             es_cast(pid, DO(d, AFTER(es_am_state_timeout, ES_INFINITY, t), AFTER(es_am_timeout, 3, t))),
             es_cast(pid, DO(p, AFTER(es_am_timeout, 3, t), ES_TUPLE(cancel, es_am_timeout))));
    EXPECT(is_told("s1 cast a; s1 cast b; s1 cast c; s1 cast d; s1 cast p"));
    later();
}

MACHINE(any_event_ends_the_event_timeout, "GST-15")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, DO(a, AFTER(es_am_timeout, 3, t))), es_cast(pid, b));
    EXPECT(is_told("s1 cast a; s1 cast b"));
    later();
    together(pid, es_cast(pid, DO(a, AFTER(es_am_timeout, 3, t))), es_cast(pid, GO(b, s2)));
    EXPECT(is_told("s1 cast a; s1 cast b; s2 enter s1"));
    later();
    es_cast(pid, DO(a, AFTER(es_am_timeout, 3, t)));
    EXPECT(is_told("s2 cast a; s2 timeout t"));
}

MACHINE(a_named_timeout_is_an_event_for_the_event_timeout, "GST-16")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, AFTER(es_am_timeout, 0, t), ES_TUPLE(insert, internal, b)));
    EXPECT(is_told("s1 cast a; s1 internal b"));
    es_cast(pid, DO(a, ES_TUPLE(named, x, 0, p), AFTER(es_am_timeout, 3, t)));
    EXPECT(is_told("s1 cast a; s1 named x p"));
    later();
}

SIMULATED_MACHINE(a_named_timeout_that_comes_first_ends_the_event_timeout, "GST-16")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, AFTER(es_am_timeout, 10, t), ES_TUPLE(named, x, 5, p)));
    EXPECT(is_told("s1 cast a; s1 named x p"));
    later();
}

/* Simulated: with real threads the two timers may be those of two schedulers, of which one is late. */
SIMULATED_MACHINE(named_timeouts_outlive_a_change, "GST-17")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, DO(x, ES_TUPLE(named, a, 8, p), ES_TUPLE(named, b, 3, q))),
             es_cast(pid, GO(y, s2)));
    EXPECT(is_told("s1 cast x; s1 cast y; s2 enter s1; s2 named b q; s2 named a p"));
    later();
}

MACHINE(named_timeouts_are_cancelled_by_name, "GST-18")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(x, ES_TUPLE(named, a, 3, p), ES_TUPLE(named, b, 5, q), ES_TUPLE(cancel, a)));
    EXPECT(is_told("s1 cast x; s1 named b q"));
    together(pid, es_cast(pid, DO(x, ES_TUPLE(named, a, 3, p), ES_TUPLE(named, b, 5, q))),
             es_cast(pid, DO(y, ES_TUPLE(cancel, a))));
    EXPECT(is_told("s1 cast x; s1 cast y; s1 named b q"));
    later();
}

MACHINE(a_timeout_of_0_comes_before_messages_and_after_inserted_events, "GST-19 GST-20")
{
    es_pid pid = begun(machine, ES_NIL);
    together(pid, es_cast(pid, DO(a, AFTER(es_am_state_timeout, 0, t), ES_TUPLE(insert, internal, c))),
             es_cast(pid, b));
    EXPECT(is_told("s1 cast a; s1 internal c; s1 state_timeout t; s1 cast b"));
}

MACHINE(timeouts_of_0_come_in_their_order_and_can_be_replaced, "")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid,
            DO(a, ES_TUPLE(named, x, 0, p), AFTER(es_am_state_timeout, 0, t), ES_TUPLE(named, y, 0, q),
               ES_TUPLE(insert, internal, DO(b, ES_TUPLE(named, x, 3, u), ES_TUPLE(named, y, update, c)))));
    EXPECT(is_told("s1 cast a; s1 internal b; s1 state_timeout t; s1 named y c; s1 named x u"));
}

SIMULATED_MACHINE(a_timeout_that_fired_unseen_is_cancelled_all_the_same, "")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, AFTER(es_am_state_timeout, 5, t), ES_TUPLE(named, x, 5, p)));
    EXPECT(is_told("s1 cast a"));
    together(pid, es_cast(pid, DO(b, ES_TUPLE(next, s2), ES_TUPLE(cancel, x))), es_sleep(10));
    EXPECT(is_told("s1 cast b; s2 enter s1"));
    later();
}

SIMULATED_MACHINE(a_cancelled_timeout_does_not_wake_the_machine, "")
{
    es_info before, after;
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, AFTER(es_am_state_timeout, 20, t)));
    es_cast(pid, GO(b, s2));
    EXPECT(is_told("s1 cast a; s1 cast b; s2 enter s1"));
    es_sleep(10); /* the machine waits again */
    EXPECT(es_process_info(pid, &before));
    later();
    EXPECT(es_process_info(pid, &after) && after.reductions == before.reductions);
}

MACHINE(init_and_the_first_state_may_set_timeouts, "")
{
    es_pid pid = es_start(
        machine, ES_TUPLE(es_self(), ES_LIST(AFTER(es_am_state_timeout, 0, t), ES_TUPLE(insert, internal, a)),
                          ES_LIST(ES_TUPLE(s1, ES_LIST(ES_TUPLE(named, x, 0, p))))));
    EXPECT(!es_pid_is_none(pid));
    EXPECT(is_told("s1 enter s1; s1 internal a; s1 state_timeout t; s1 named x p"));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
