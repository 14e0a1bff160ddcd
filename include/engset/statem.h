/* engset/statem.h - OTP's gen_statem: a process that is a state machine.
 *
 *     typedef struct { int64_t right, entered; } door;
 *     static es_step open_(door *self, const es_event *event);
 *
 *     static es_step locked(door *self, const es_event *event)
 *     {
 *         int64_t digit;
 *         if (event->type == ES_EVENT_CAST && es_match(event->content, ES_TUPLE(button, &digit))) {
 *             if (!is_right(self, digit))
 *                 return es_keep_state();
 *             es_state_timeout(10000, lock);      // an action: done when the callback has returned
 *             return es_next_state(open_);        // the state is the function
 *         }
 *         return es_unknown_event(event);
 *     }
 *     ES_STATEM(door_machine, door, .states = ES_STATES(locked, open_));
 *
 * There are two kinds of machines. Either each state is a function, and the function of the current state
 * gets the event; or one function gets all events, and the state is a term:
 *
 *   states = ES_STATES(…)              the functions, es_step state(self, event); the first one is the
 *                                      initial state. Other processes see the state as an atom: the
 *                                      function's name without one trailing '_'
 *   handle_event(self, event, state)   the one function. A state is any term, compared by es_equal()
 *
 * Callbacks run in the machine's process, one after the other. These are optional:
 *
 *   init(self, args)                   returns es_next_state(), with actions if wanted; es_keep_state() for
 *                                      the first state, or `undefined`; es_stop_machine();
 *                                      es_ignore_machine(). `self` is zeroed before. Default: es_keep_state()
 *   enter = true                       each state first gets the event ES_EVENT_ENTER when it is entered. Its
 *                                      content is the previous state (at the start, the state itself)
 *   terminate(self, reason, state)     called when the machine ends because a callback or es_stop_process()
 *                                      stopped it, because of an error in a callback, at `shutdown` as in
 *                                      engset/server.h, or because its parent ended while it traps exits. Not
 *                                      called if init has failed
 *   configure(self)                    as in engset/server.h. It takes no actions, such as timeouts
 *   code_change(self, old, extra)      returns ES_OK if it has converted the data to the new version
 *   format_status(self, why)           returns the data as a term (es_keep() it). Default: as .state says, or
 *                                      undefined. sys shows {State, Data}
 *   state = ES_STATE(door)             the type of the data is also a message type: sys shows and replaces
 *                                      the data
 *
 * When a callback has returned, the machine does this: an event that the callback postponed waits until the
 * state changes. A change of state cancels the state time-out, and any event cancels the event time-out. Then
 * the requested time-outs start. The next event comes from the first of these sources that has one: inserted
 * events, postponed events (after a change), time-outs of 0, messages. The machine has no stack while it
 * waits. Its queues and timers take memory only when they are used.
 *
 * An error in a callback ends the machine, after terminate, with the reason of the error. For calls, casts,
 * starting and stopping see es_call(), es_cast(), es_start(), es_stop_process(). Source: OTP gen_statem. C
 * only. */
#ifndef ENGSET_STATEM_H
#define ENGSET_STATEM_H

#include <engset/behaviour.h>
#include <engset/server.h>
#include <engset/struct.h>

ES_BEGIN_DECLS

/* ------------------------ events */

/* What kind of event it is. */
typedef enum es_event_type {
    ES_EVENT_CALL = 1,      /* es_call(): answer it by es_reply_to(event->from, …), now or later */
    ES_EVENT_CAST,          /* es_cast() */
    ES_EVENT_INFO,          /* any other message */
    ES_EVENT_INTERNAL,      /* only by es_next_event() */
    ES_EVENT_TIMEOUT,       /* es_event_timeout(): no event came in that time */
    ES_EVENT_STATE_TIMEOUT, /* es_state_timeout(): the machine was in this state for that time */
    ES_EVENT_NAMED_TIMEOUT, /* es_named_timeout() */
    ES_EVENT_ENTER          /* the state was entered */
} es_event_type;

/* What happened. Valid during the callback that got it; es_keep() keeps its terms longer. */
typedef struct es_event {
    es_event_type type;
    es_term content; /* for ES_EVENT_ENTER: the previous state */
    es_from from;    /* of a call, else none */
    es_term name;    /* of a named time-out, else none */
} es_event;

/* ------------------------ what a callback returns */

/* What the machine does after a callback. A callback makes it with one of the functions below and returns it
 * at once; its fields are private to the library. */
typedef struct es_step {
    uint32_t what;
    es_term term;
} es_step;

enum { ESI_STEP_KEEP = 1, ESI_STEP_REPEAT, ESI_STEP_NEXT, ESI_STEP_STOP, ESI_STEP_IGNORE };

/* The machine keeps its state. Source: keep_state_and_data. */
static inline es_step es_keep_state(void)
{
    es_step step = {ESI_STEP_KEEP, {0}};
    return step;
}

/* The machine keeps its state, but enters it again: ES_EVENT_ENTER. Source: repeat_state_and_data. */
static inline es_step es_repeat_state(void)
{
    es_step step = {ESI_STEP_REPEAT, {0}};
    return step;
}

/* From init: the process does not want to run and ends with `normal`. The process that started it gets
 * ES_EIGNORE. */
static inline es_step es_ignore_machine(void)
{
    es_step step = {ESI_STEP_IGNORE, {0}};
    return step;
}

ES_API es_step esi_next_state(void (*function)(void), es_term state);
ES_API es_step esi_stop_machine(es_term reason);
ES_API es_step esi_stop_and_reply(es_term reason, es_from from, es_term reply);

/* For an event that the state does not know. A call: its caller exits with {undef, Request}, and the machine
 * goes on. Any other event is counted, and logged once for each kind. The machine keeps its state. Call it in
 * a state's callback only. */
ES_API es_step es_unknown_event(const es_event *event);

#ifndef __cplusplus
#if ESI_HIDES_MACROS
#pragma GCC system_header
#endif

/* The machine goes to `state`: a function that ES_STATES() lists, or with handle_event a term, which is
 * copied at once. If it is the current state, this is es_keep_state(). A state that is not listed ends the
 * machine with {bad_return_from_state_function, {next_state, Which}}. A change while a state is being entered
 * ends it with bad_state_enter_return_from_state_function in place of that atom. Call it in a machine's
 * callback only. Source: next_state. */
#define es_next_state(state) esi_next_state(ESI_STATE_FUNCTION(state), ESI_STATE_TERM(state))

/* Ends the machine with `reason`, after terminate. Callers that wait are notified of the end, also those of
 * postponed calls. es_stop_and_reply() replies to one of them first. Call it in a machine's callback only.
 * Source: stop, stop_and_reply. */
#define es_stop_machine(reason) esi_stop_machine(esi_lend(ES_T(reason)))
#define es_stop_and_reply(reason, from, x) \
    esi_stop_and_reply(esi_lend(ES_T(reason)), (from), esi_lend(ES_T(x)))
#endif

/* ------------------------ actions: noted when they are called, done when the callback has returned
 *
 * Call them in a machine's callback only (elsewhere the caller ends with {badarg, statem}). Without memory
 * the caller ends with system_limit. An invalid action ends the machine at once with
 * {bad_action_from_state_function, Action}, or with {bad_state_enter_action_from_state_function, Action}
 * while a state is being entered. */

/* Postpones the current event: it comes again when the state has changed. Not while a state is being entered.
 * Source: postpone. */
ES_API void es_postpone(void);

/* Gives back memory that the machine does not need while it waits, at its next wait. (It has no stack then in
 * any case.) Source: hibernate. */
ES_API void es_hibernate_machine(void);

ES_API void esi_next_event(es_event_type type, es_from from, es_term content);
ES_API void esi_timeout(es_event_type type, es_term name, int64_t time_ms, es_term content);

/* Used as a time: the running time-out keeps its time. */
#define ES_UPDATE ((int64_t)-2)

#ifndef __cplusplus
/* Inserts an event with a copy of `x`, which comes before all events that wait. Several inserted events come
 * in the order of the calls. `type` is cast, info, internal, time-out or state time-out. es_next_call()
 * inserts a call from `from`. Not while a state is being entered. Source: next_event. */
#define es_next_event(type, x) esi_next_event((type), es_none(), esi_lend(ES_T(x)))
#define es_next_call(from, x)  esi_next_event(ES_EVENT_CALL, (from), esi_lend(ES_T(x)))

/* Starts a time-out: after `time_ms` an event of that kind comes with a copy of `x`, never early. With 0 it
 * comes when no inserted and no postponed event is left, before any message.
 *
 *   es_state_timeout()  runs until the state changes
 *   es_event_timeout()  runs until any event comes
 *   es_named_timeout()  runs through both; `name` is a term, and each name has its own time-out
 *
 * There is one time-out of each kind and name: a new one replaces it. ES_UPDATE changes its `x` and keeps its
 * time (if there is none, the event comes at once). ES_INFINITY cancels it, as the three macros below do.
 * Another negative time is an invalid action. Source: gen_statem's time-outs. */
#define es_state_timeout(time_ms, x) \
    esi_timeout(ES_EVENT_STATE_TIMEOUT, es_none(), (time_ms), esi_lend(ES_T(x)))
#define es_event_timeout(time_ms, x) esi_timeout(ES_EVENT_TIMEOUT, es_none(), (time_ms), esi_lend(ES_T(x)))
#define es_named_timeout(name, time_ms, x) \
    esi_timeout(ES_EVENT_NAMED_TIMEOUT, esi_lend(ES_T(name)), (time_ms), esi_lend(ES_T(x)))
#define es_cancel_state_timeout()     es_state_timeout(ES_INFINITY, es_nil())
#define es_cancel_event_timeout()     es_event_timeout(ES_INFINITY, es_nil())
#define es_cancel_named_timeout(name) es_named_timeout(name, ES_INFINITY, es_nil())
#endif

/* ------------------------ for ES_STATEM() */

enum { ESI_STATES_MOST = 32 };

/* The callbacks as the library calls them: through functions that ES_STATEM() defines, which know the type of
 * the data. */
struct esi_statem_calls {
    es_step (*init)(void *self, es_term args);
    /* if the state is a function, `state` is its place in the list */
    es_step (*event)(void *self, const es_event *event, es_term state);
    int (*place)(void (*function)(void)); /* -1: it is not listed */
    void (*terminate)(void *self, es_term reason, es_term state);
    es_err (*code_change)(void *self, es_term old, es_term extra);
    es_term (*format_status)(void *self, es_atom why);
    es_err (*replace_state)(void *self, es_term data);
    const es_atom *names; /* of the listed states; w 0: no more */
    const bool *enter, *has_handler;
    const void *terminate_field;   /* the address of the program's .terminate; NULL: unknown */
    void (*configure)(void *self); /* NULL: none */
    ESI_RESERVED(48);
};

/* The function that a machine's process runs. Process only. */
ES_API ES_NORETURN void esi_statem_main(const es_behaviour *machine, es_term args);

ES_END_DECLS

#ifndef __cplusplus
#include <engset/each.h>
#include <engset/strict.h>

/* The functions that are states, at most 32. */
#define ES_STATES(...)                          \
    {                                           \
        ESI_EACH(ESI_STATE_ROW, ~, __VA_ARGS__) \
    }
#define ESI_STATE_ROW(c, name) {#name, name},

/* A state is a function, whose type is checked here, or a value. */
#define ESI_NO_STATE ((es_step(*)(void *, const es_event *))NULL)
#define ESI_STATE_FUNCTION(x)                                                                       \
    ((void)sizeof(ESI_IF_VALUE((x), ESI_NO_STATE, (x))((void *)NULL, (const es_event *)NULL).what), \
     (void (*)(void))ESI_IF_VALUE((x), ESI_NO_STATE, (x)))
#define ESI_STATE_TERM(x) es_lend(ESI_BY_VALUE(x, ESI_MAKE_LITERAL, ~, esi_t_function)(&(esi_cell){{0}}, (x)))
static inline __attribute__((unused)) es_literal esi_t_function(esi_cell *cell, ...)
{
    (void)cell;
    return ESI_LITERAL(0);
}

/* Defines `const es_behaviour machine`, whose data have the type S. The other arguments are the fields above;
 * the compiler checks each against S. */
#define ES_STATEM(machine, S, ...)                                                                          \
    ESI_STATE_TYPE(machine, S);                                                                             \
    static const struct machine##_callbacks {                                                               \
        es_step (*init)(esi_state_of_##machine *, es_term);                                                 \
        struct {                                                                                            \
            const char *name;                                                                               \
            es_step (*function)(esi_state_of_##machine *, const es_event *);                                \
        } states[ESI_STATES_MOST + 1];                                                                      \
        es_step (*handle_event)(esi_state_of_##machine *, const es_event *, es_term);                       \
        bool enter;                                                                                         \
        void (*terminate)(esi_state_of_##machine *, es_term, es_term);                                      \
        es_err (*code_change)(esi_state_of_##machine *, es_term, es_term);                                  \
        es_term (*format_status)(esi_state_of_##machine *, es_atom);                                        \
        const struct es_struct_descriptor *state;                                                           \
        void (*configure)(esi_state_of_##machine *);                                                        \
    } machine##_has = {__VA_ARGS__};                                                                        \
    static void esi_configure_##machine(void *self)                                                         \
    {                                                                                                       \
        if (machine##_has.configure)                                                                        \
            machine##_has.configure((esi_state_of_##machine *)self);                                        \
    }                                                                                                       \
    static es_atom machine##_names[ESI_STATES_MOST + 1];                                                    \
    static bool machine##_has_handler;                                                                      \
    __attribute__((constructor(200))) static void machine##_names_(void)                                    \
    {                                                                                                       \
        for (int i = 0; machine##_has.states[i].name; i++) {                                                \
            es_atom *const name = &machine##_names[i];                                                      \
            esi_atoms_declare(&name, &machine##_has.states[i].name, 1, 1);                                  \
        }                                                                                                   \
        machine##_has_handler = machine##_has.handle_event;                                                 \
    }                                                                                                       \
    static es_step machine##_init_(void *self, es_term args)                                                \
    {                                                                                                       \
        return machine##_has.init ? machine##_has.init((esi_state_of_##machine *)self, args)                \
                                  : es_keep_state();                                                        \
    }                                                                                                       \
    static es_step machine##_event_(void *self, const es_event *event, es_term state)                       \
    {                                                                                                       \
        if (machine##_has.handle_event)                                                                     \
            return machine##_has.handle_event((esi_state_of_##machine *)self, event, state);                \
        return machine##_has.states[esi_small(state.w)].function((esi_state_of_##machine *)self, event);    \
    }                                                                                                       \
    static int machine##_place_(void (*function)(void))                                                     \
    {                                                                                                       \
        for (int i = 0; machine##_has.states[i].name; i++)                                                  \
            if ((void (*)(void))machine##_has.states[i].function == function)                               \
                return i;                                                                                   \
        return -1;                                                                                          \
    }                                                                                                       \
    static void machine##_terminate_(void *self, es_term reason, es_term state)                             \
    {                                                                                                       \
        if (machine##_has.terminate)                                                                        \
            machine##_has.terminate((esi_state_of_##machine *)self, reason, state);                         \
    }                                                                                                       \
    static es_err machine##_code_change_(void *self, es_term old, es_term extra)                            \
    {                                                                                                       \
        return machine##_has.code_change                                                                    \
                   ? machine##_has.code_change((esi_state_of_##machine *)self, old, extra)                  \
                   : ES_OK;                                                                                 \
    }                                                                                                       \
    static es_term machine##_format_status_(void *self, es_atom why)                                        \
    {                                                                                                       \
        return machine##_has.format_status                                                                  \
                   ? machine##_has.format_status((esi_state_of_##machine *)self, why)                       \
                   : esi_state_term(machine##_has.state, self);                                             \
    }                                                                                                       \
    static es_err machine##_replace_state_(void *self, es_term data)                                        \
    {                                                                                                       \
        return esi_state_from_term(machine##_has.state, data, self);                                        \
    }                                                                                                       \
    static void machine##_main(es_term args);                                                               \
    static const struct esi_statem_calls machine##_calls = {                                                \
        machine##_init_,          machine##_event_,                                                         \
        machine##_place_,         machine##_terminate_,                                                     \
        machine##_code_change_,   machine##_format_status_,                                                 \
        machine##_replace_state_, machine##_names,                                                          \
        &machine##_has.enter,     &machine##_has_handler,                                                   \
        &machine##_has.terminate, /* field */                                                               \
        esi_configure_##machine,  {0}};                                                                     \
    const es_behaviour machine = {                                                                          \
        #machine, machine##_main, sizeof(es_term) + sizeof(esi_state_of_##machine), &machine##_calls, {0}}; \
    ESI_PART_WITH_STATE_TYPE(machine, ESI_PART_STATEM, S)                                                   \
    ESI_CLOSES(machine)                                                                                     \
    static void machine##_main(es_term args)                                                                \
    {                                                                                                       \
        esi_statem_main(&machine, args);                                                                    \
    }                                                                                                       \
    _Static_assert(1, "")
#endif
#endif
