/* statem.h - the machines and helpers of the tests statem_*.c.
 *
 * An event says what the machine has to do: {Label, Do} does Do in any state, {Label, State, Do, Else}
 * does Do in that state and Else in others. Do is a list of the instructions below. The machine tells the
 * test of each event: "State Type Label". Each test runs with a machine whose states are functions, and
 * with one that has one function for all. */
#ifndef STORY_STATEM_H
#define STORY_STATEM_H

#include <engset/statem.h>
#include <engset/sys.h>
#include <string.h>
#include "story.h"
#include "quiet.h"

ES_ATOMS(answer_now);
ES_ATOMS(s1, s2, s3, heard, next, repeat, postpone, hibernate, insert, call_of, update, cancel, named, reply,
         stop, stop_reply, crash, nonsense, ignore, bogus, unlisted, unknown, internal, a, b, c, d, p);
ES_ATOMS(q, t, u, x, y, r, boom, next_event, bad_action_from_state_function, bad_return_from_state_function,
         bad_return_from_init, bad_state_enter_action_from_state_function,
         bad_state_enter_return_from_state_function, next_state);

typedef struct {
    es_pid watcher;
    es_term enters; /* [{State, Do}] */
    bool has_functions;
} scripted;

/* ------------------------------------------------------------ the machine */

static inline es_step s1_(scripted *self, const es_event *event);
static inline es_step s2_(scripted *self, const es_event *event);
static inline es_step is_nowhere(scripted *self, const es_event *event);

static inline es_step goes_to(scripted *self, es_atom state)
{
    if (!self->has_functions)
        return es_next_state(state);
    if (es_atom_equal(state, unlisted))
        return es_next_state(is_nowhere);
    return es_atom_equal(state, s1) ? es_next_state(s1_) : es_next_state(s2_);
}

static inline es_event_type type_of(es_atom name)
{
    const struct {
        es_atom name;
        es_event_type type;
    } types[] = {{es_am_cast, ES_EVENT_CAST},
                 {es_am_info, ES_EVENT_INFO},
                 {internal, ES_EVENT_INTERNAL},
                 {es_am_timeout, ES_EVENT_TIMEOUT},
                 {es_am_state_timeout, ES_EVENT_STATE_TIMEOUT},
                 {es_am_call, ES_EVENT_CALL}};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (es_atom_equal(types[i].name, name))
            return types[i].type;
    return (es_event_type)99;
}

static inline const char *text_of(es_event_type type)
{
    static const char *const texts[] = {"",        "call",          "cast",  "info", "internal",
                                        "timeout", "state_timeout", "named", "enter"};
    return texts[type];
}

static inline int64_t time_of(es_term time)
{
    int64_t ms = ES_INFINITY;
    if (es_is(time, update))
        return ES_UPDATE;
    es_match(time, &ms);
    return ms;
}

static inline void does_timeout(es_term what)
{
    es_term time, content, name;
    if (es_match(what, ES_TUPLE(es_am_state_timeout, &time, &content)))
        es_state_timeout(time_of(time), content);
    else if (es_match(what, ES_TUPLE(es_am_timeout, &time, &content)))
        es_event_timeout(time_of(time), content);
    else if (es_match(what, ES_TUPLE(named, &name, &time, &content)))
        es_named_timeout(name, time_of(time), content);
    else if (es_match(what, ES_TUPLE(cancel, &name)) && es_is(name, es_am_state_timeout))
        es_cancel_state_timeout();
    else if (es_match(what, ES_TUPLE(cancel, &name)) && es_is(name, es_am_timeout))
        es_cancel_event_timeout();
    else if (es_match(what, ES_TUPLE(cancel, &name)))
        es_cancel_named_timeout(name);
}

static inline void acts(const es_event *event, es_term what)
{
    es_atom type;
    es_term content;
    if (es_is(what, postpone))
        es_postpone();
    else if (es_is(what, hibernate))
        es_hibernate_machine();
    else if (es_is(what, crash))
        es_exit(boom);
    else if (es_is(what, answer_now))
        es_answer_now(es_ok());
    else if (es_match(what, ES_TUPLE(insert, &type, &content)))
        es_next_event(type_of(type), content);
    else if (es_match(what, ES_TUPLE(call_of, &content)))
        es_next_call(event->from, content);
    else if (es_match(what, ES_TUPLE(reply, &content)))
        es_reply_to(event->from, content);
    else
        does_timeout(what);
}

static inline es_step does(scripted *self, const es_event *event, es_term list)
{
    es_term what, reason, answer;
    es_atom state;
    es_step step = es_keep_state();
    while (es_get_cons(list, &what, &list)) {
        if (es_match(what, ES_TUPLE(next, &state)))
            step = goes_to(self, state);
        else if (es_is(what, repeat))
            step = es_repeat_state();
        else if (es_match(what, ES_TUPLE(stop, &reason)))
            step = es_stop_machine(reason);
        else if (es_match(what, ES_TUPLE(stop_reply, &reason, &answer)))
            step = es_stop_and_reply(reason, event->from, answer);
        else if (es_is(what, unknown))
            step = es_unknown_event(event);
        else if (es_is(what, nonsense))
            step = (es_step){0};
        else if (es_is(what, ignore))
            step = es_ignore_machine();
        else
            acts(event, what);
    }
    return step;
}

static inline es_term list_for(es_term lists, es_atom state)
{
    es_term one, list;
    while (es_get_cons(lists, &one, &lists))
        if (es_match(one, ES_TUPLE(state, &list)))
            return list;
    return es_nil();
}

static inline void tells(const scripted *self, const es_event *event, es_atom state)
{
    char text[128], label[64], name[32] = "";
    es_term what = es_is_tuple(event->content) ? es_tuple_get(event->content, 0) : event->content;
    es_print(label, sizeof label, what);
    if (event->type == ES_EVENT_NAMED_TIMEOUT)
        es_print(name, sizeof name, event->name);
    snprintf(text, sizeof text, "%s %s%s%s %s", es_atom_text(state), text_of(event->type), name[0] ? " " : "",
             name, label);
    es_send(self->watcher, ES_TUPLE(heard, (const char *)text));
}

static inline es_step plays(scripted *self, const es_event *event, es_atom state)
{
    es_term list, other;
    tells(self, event, state);
    if (event->type == ES_EVENT_ENTER)
        return does(self, event, list_for(self->enters, state));
    if (es_match(event->content, ES_TUPLE(ES_ANY, &list)))
        return does(self, event, list);
    if (es_match(event->content, ES_TUPLE(ES_ANY, state, &list, ES_ANY)))
        return does(self, event, list);
    if (es_match(event->content, ES_TUPLE(ES_ANY, ES_ANY, ES_ANY, &other)))
        return does(self, event, other);
    return es_keep_state();
}

static inline es_step s1_(scripted *self, const es_event *event)
{
    return plays(self, event, s1);
}

static inline es_step s2_(scripted *self, const es_event *event)
{
    return plays(self, event, s2);
}

static inline es_step is_nowhere(scripted *self, const es_event *event)
{
    return plays(self, event, unlisted);
}

static inline es_step is_anywhere(scripted *self, const es_event *event, es_term state)
{
    es_atom name = unlisted;
    es_match(state, &name);
    return plays(self, event, name);
}

/* {Watcher, Do, [{State, Do}]} */
static inline es_step begins(scripted *self, es_term args)
{
    es_term list, enters;
    es_match(args, ES_TUPLE(&self->watcher, &list, &enters));
    self->enters = es_keep(enters);
    es_event none = {.type = ES_EVENT_INTERNAL};
    es_step step = does(self, &none, list);
    return step.what == ESI_STEP_KEEP ? goes_to(self, s1) : step;
}

static inline es_step begins_with_functions(scripted *self, es_term args)
{
    self->has_functions = true;
    return begins(self, args);
}

static inline void ends(scripted *self, es_term reason, es_term state)
{
    es_event event = {.type = ES_EVENT_INTERNAL, .content = reason};
    es_atom name = unlisted;
    char text[128], label[100];
    es_match(state, &name);
    es_print(label, sizeof label, event.content);
    snprintf(text, sizeof text, "%s terminate %s", es_atom_text(name), label);
    es_send(self->watcher, ES_TUPLE(heard, (const char *)text));
}

ES_STATEM(with_functions, scripted, .init = begins_with_functions, .states = ES_STATES(s1_, s2_),
          .enter = true, .terminate = ends);
ES_STATEM(with_handler, scripted, .init = begins, .handle_event = is_anywhere, .enter = true,
          .terminate = ends);

/* ------------------------------------------------------------ helpers of the tests */

/* Does the machine tell these events next? "one; two; three". */
static inline bool is_told(const char *expected)
{
    char told[128];
    for (const char *at = expected; *at;) {
        size_t length = strcspn(at, ";");
        es_bin text = {0};
        told[0] = 0;
        es_receive {
            es_case(ES_TUPLE(heard, &text))
                snprintf(told, sizeof told, "%.*s", (int)text.size, (const char *)text.data);
            es_after(STORY_PATIENCE_MS) {
            }
        }
        if (strlen(told) != length || strncmp(told, at, length) != 0) {
            print_message("told \"%s\" instead of \"%.*s\"\n", told, (int)length, at);
            return false;
        }
        at += length;
        at += strspn(at, "; ");
    }
    return true;
}

static inline es_pid begun(const es_behaviour *machine, es_literal enters)
{
    es_pid pid = es_start(machine, ES_TUPLE(es_self(), ES_NIL, enters));
    EXPECT(!es_pid_is_none(pid));
    EXPECT(is_told("s1 enter s1"));
    return pid;
}

/* The machine gets all of these messages before it handles any. */
#define together(pid, ...)                    \
    do {                                      \
        EXPECT(es_sys_suspend(pid) == ES_OK); \
        __VA_ARGS__;                          \
        EXPECT(es_sys_resume(pid) == ES_OK);  \
    } while (0)

#define DO(label, ...)           ES_TUPLE(label, ES_LIST(__VA_ARGS__))
#define IN(label, state, what)   ES_TUPLE(label, state, ES_LIST(what), ES_NIL)
#define WAIT(label)              IN(label, s1, postpone)
#define GO(label, state)         DO(label, ES_TUPLE(next, state))
#define AFTER(kind, time, label) ES_TUPLE(kind, time, label)

static const es_behaviour *const styles[] = {&with_functions, &with_handler};

/* A test that runs with both machines, which must give the same trace: GST-31. */
#define MACHINE_WITH(kind, title, ids)                     \
    static void title##_with(const es_behaviour *machine); \
    kind(title, ids " GST-31")                             \
    {                                                      \
        for (int style = 0; style < 2; style++) {          \
            title##_with(styles[style]);                   \
            EXPECT(is_quiet());                            \
        }                                                  \
    }                                                      \
    static void title##_with(const es_behaviour *machine)
#define MACHINE(title, ids)           MACHINE_WITH(STORY, title, ids)
#define SIMULATED_MACHINE(title, ids) MACHINE_WITH(SIMULATED_STORY, title, ids)

static inline void calls(es_term to)
{
    es_pid pid;
    es_term request;
    if (es_match(to, ES_TUPLE(&pid, &request)))
        es_drop(es_call(pid, request, STORY_PATIENCE_MS));
}

#endif
