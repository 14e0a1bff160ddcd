/* statem_sys.c - requests of sys to a state machine, and its memory. */
#include "statem.h"
#include "process_memory.h"

typedef struct {
    int64_t count;
} lamp;
ES_STRUCT(lamp, count);

static es_step off(lamp *self, const es_event *event);

static es_step on(lamp *self, const es_event *event)
{
    if (event->type == ES_EVENT_CALL) {
        es_reply_to(event->from, self->count);
        return es_keep_state();
    }
    return event->type == ES_EVENT_CAST ? es_next_state(off) : es_unknown_event(event);
}

static es_step off(lamp *self, const es_event *event)
{
    if (event->type != ES_EVENT_CAST)
        return es_unknown_event(event);
    self->count++;
    return es_next_state(on);
}

static es_err lamp_code_change(lamp *self, es_term old, es_term extra)
{
    (void)old, (void)extra;
    self->count += 100;
    return ES_OK;
}
ES_STATEM(lamp_machine, lamp, .states = ES_STATES(off, on), .code_change = lamp_code_change,
          .state = ES_STATE(lamp));

/* The states of this machine are terms. */
static es_step any_number(lamp *self, const es_event *event, es_term state)
{
    int64_t n = 0;
    (void)self;
    es_match(state, ES_TUPLE(p, &n));
    if (event->type == ES_EVENT_CALL)
        es_reply_to(event->from, state);
    return es_next_state(ES_TUPLE(p, n + (event->type == ES_EVENT_CAST)));
}
ES_STATEM(number_machine, lamp, .handle_event = any_number);

STORY(a_machines_state_can_be_seen_and_replaced, "SYS-03 SYS-04")
{
    es_term state = es_none();
    es_atom name;
    int64_t count = 0;
    es_pid pid = es_start(&lamp_machine, 0);
    EXPECT(es_sys_get_state(pid, &state) == ES_OK);
    EXPECT(es_match(state, ES_TUPLE(&name, ES_TUPLE(ES_ANY, 0))) && strcmp(es_atom_text(name), "off") == 0);
    es_term kind = es_tuple_get(es_tuple_get(state, 1), 0);
    es_cast(pid, a);
    EXPECT(es_match(es_call(pid, x, 5000), &count) && count == 1);
    EXPECT(es_sys_replace_state(pid, ES_TUPLE(name, ES_TUPLE(kind, 7))) == ES_OK);
    EXPECT(es_sys_replace_state(pid, ES_TUPLE(bogus, ES_TUPLE(kind, 7))) == ES_EINVAL);
    EXPECT(es_sys_replace_state(pid, ES_TUPLE(name, bogus)) == ES_EINVAL);
    es_cast(pid, a); /* the lamp is off now */
    EXPECT(es_match(es_call(pid, x, 5000), &count) && count == 8);
    EXPECT(es_sys_change_code(pid, r, r) == ES_EINVAL);
    EXPECT(es_sys_suspend(pid) == ES_OK && es_sys_change_code(pid, r, r) == ES_OK &&
           es_sys_resume(pid) == ES_OK);
    EXPECT(es_match(es_call(pid, x, 5000), &count) && count == 108);
    es_drop(state);
}

STORY(a_state_may_be_any_term, "SYS-03")
{
    es_term state = es_none();
    es_pid pid = es_start(&number_machine, 0);
    EXPECT(es_is(es_call(pid, x, 5000), es_am_undefined));
    EXPECT(es_match(es_call(pid, x, 5000), ES_TUPLE(p, 0)));
    es_cast(pid, x);
    EXPECT(es_match(es_call(pid, x, 5000), ES_TUPLE(p, 1)));
    EXPECT(es_sys_get_state(pid, &state) == ES_OK);
    EXPECT(es_match(state, ES_TUPLE(ES_TUPLE(p, 1), es_am_undefined)));
    EXPECT(es_sys_replace_state(pid, ES_TUPLE(ES_TUPLE(p, 5), es_am_undefined)) == ES_OK);
    EXPECT(es_match(es_call(pid, x, 5000), ES_TUPLE(p, 5)));
    es_drop(state);
}

ES_SERVER(lamp_server, lamp);

/* The memory of the process when it has handled all its messages. */
static int64_t memory_of(es_pid pid)
{
    es_term state = es_none();
    EXPECT(es_sys_get_state(pid, &state) == ES_OK);
    es_drop(state);
    return memory_when_waiting(pid);
}

/* Postpones `a` until it is in the state s2. `b` starts a state time-out of 30 ms. */
typedef struct {
    es_pid watcher;
} patient;

static es_step patient_event(patient *self, const es_event *event, es_term state)
{
    es_get_pid(event->content, &self->watcher);
    if (es_is(event->content, a) && es_is(state, es_am_undefined)) {
        es_postpone();
        return es_keep_state();
    }
    if (es_is(event->content, a))
        es_send(self->watcher, a);
    if (es_is(event->content, b))
        es_state_timeout(30, t);
    if (event->type == ES_EVENT_STATE_TIMEOUT)
        es_send(self->watcher, t);
    return es_is(event->content, c) ? es_next_state(s2) : es_keep_state();
}
ES_STATEM(patient_machine, patient, .handle_event = patient_event);

STORY(what_waits_in_a_machine_outlasts_its_being_traced, "")
{
    es_pid machine = es_start(&patient_machine, r);
    es_cast(machine, es_self());
    es_cast(machine, b);
    es_cast(machine, a);
    EXPECT(es_sys_trace(machine, true) == ES_OK && es_sys_trace(machine, false) == ES_OK);
    EXPECT(got(t));
    es_cast(machine, c);
    EXPECT(got(a));
}

STORY(a_machine_that_waits_for_nothing_costs_what_a_server_does, "")
{
    es_pid machine = es_start(&lamp_machine, 0), server = es_start(&lamp_server, 0);
    es_cast(machine, a); /* off and on: no memory is left in use */
    es_cast(machine, a);
    EXPECT(memory_of(machine) == memory_of(server) + (int64_t)sizeof(es_term));
    es_pid number = es_start(&number_machine, 0);
    es_cast(number, a);
    int64_t before = memory_of(number);
    for (int i = 0; i < 10; i++) {
        es_cast(number, a); /* changes the state */
        es_send(number, a); /* stays in the state */
    }
    EXPECT(memory_of(number) == before);
}

MACHINE(what_waited_is_given_back, "")
{
    es_pid pid = begun(machine, ES_NIL);
    es_cast(pid, DO(a, AFTER(es_am_timeout, 0, t)));
    EXPECT(is_told("s1 cast a; s1 timeout t"));
    int64_t before = memory_of(pid);
    es_cast(pid, ES_TUPLE(p, s1,
                          ES_LIST(ES_TUPLE(named, x, 0, ES_TUPLE(t, 1)),
                                  ES_TUPLE(insert, internal, ES_TUPLE(b, 1)),
                                  AFTER(es_am_state_timeout, 5000, a), AFTER(es_am_state_timeout, 6000, b),
                                  ES_TUPLE(named, y, 5000, c), AFTER(es_am_timeout, 5000, d), postpone),
                          ES_NIL));
    EXPECT(is_told("s1 cast p; s1 internal b; s1 named x t"));
    EXPECT(memory_of(pid) > before);
    es_cast(pid, DO(q, ES_TUPLE(next, s2), ES_TUPLE(cancel, y)));
    EXPECT(is_told("s1 cast q; s2 enter s1; s2 cast p"));
    EXPECT(memory_of(pid) == before);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
