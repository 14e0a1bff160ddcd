/* engset/event.h - OTP's gen_event: an event manager is a process that passes events to its handlers.
 *
 *     typedef struct { int64_t count; } alarms;
 *
 *     static es_answer alarms_event(alarms *self, es_term event)
 *     {
 *         es_term what;
 *         if (es_match(event, ES_TUPLE(alarm, &what)))
 *             self->count++;
 *         return es_ok();
 *     }
 *     ES_EVENT_HANDLER(alarm_handler, alarms, .event = alarms_event);
 *
 *     es_pid manager = es_event_start(ES_WITH(.name = "alarms"));
 *     es_event_add(manager, ES_HANDLER(alarm_handler), es_nil(), NULL);
 *     es_event_notify(manager, ES_TUPLE(alarm, disk_full));
 *
 * All handlers of a manager run in its process, one after the other, and the newest first. A slow handler
 * delays all others. Each callback is optional:
 *
 *   init(self, args)            returns es_ok(), or es_stop(): the handler is not added. Default: es_ok().
 *                               `self` is zeroed before. If the handler replaces another one, see
 *                               es_event_swap(): args is {Args, the result of the other's terminate}
 *   event(self, event)          returns es_ok(), es_remove_handler(), es_swap_handler(), es_unknown().
 *                               Default: es_unknown()
 *   info(self, message)         for any other message, also {'EXIT', Pid, Reason}; returns the same as event
 *   call(self, request, from)   returns es_reply(), es_noreply(), es_unknown(), also in es_with_remove() and
 *                               es_with_swap()
 *   terminate(self, why)        called when the handler is removed. Returns a term (an atom, or by
 *                               es_keep()). Default: ok. `why` is
 *                                 the args of es_event_delete() or es_event_swap()
 *                                 remove_handler         the handler removes itself
 *                                 stop                   the manager ends
 *                                 {stop, Reason}         the handler's supervisor ended
 *                                 {error, {'EXIT', R}}   an error in a callback
 *                                 {error, {bad_return_value, What}}   a callback returned an invalid value
 *   configure(self)                 as in engset/server.h. At a change of version, a crash in it terminates
 *                                   the manager
 *   code_change(self, old, extra)   returns ES_OK if it has converted the state to the new version
 *   format_status(self, why)        returns the state as a term (es_keep() it), see engset/server.h; or set
 *                                   .state = ES_STATE(S)
 *
 * An error in a callback, also a fault, removes that handler and no other, and is logged; the manager goes
 * on. What the handler allocated or registered with es_alloc(), es_keep() and es_own() still belongs to the
 * manager, and is released when the manager ends.
 *
 * The messages have Erlang's format. An Erlang node can notify and call the manager, and add by name the
 * handlers that this program defines. A handler has the name Name (an atom), or {Name, Id}. Source: OTP
 * gen_event. C only. */
#ifndef ENGSET_EVENT_H
#define ENGSET_EVENT_H

#include <engset/behaviour.h>
#include <engset/server.h>
#include <engset/struct.h>

ES_BEGIN_DECLS

/* A kind of handler. ES_EVENT_HANDLER() defines it; its fields are private to the library. */
typedef struct es_event_handler {
    const char *name;
    size_t state_bytes;
    es_answer (*init)(void *self, es_term args);
    es_answer (*event)(void *self, es_term event);
    es_answer (*call)(void *self, es_term request, es_from from);
    es_answer (*info)(void *self, es_term message);
    es_term (*terminate)(void *self, es_term why);
    es_err (*code_change)(void *self, es_term old, es_term extra);
    es_term (*format_status)(void *self, es_atom why);
    es_err (*replace_state)(void *self, es_term state);
    struct es_event_handler *next; /* the next one in the list of all that the program defines */
    void (*configure)(void *self); /* NULL: none */
    ESI_RESERVED(56);
} es_event_handler;

/* Identifies a handler of a manager. Made by ES_HANDLER(). */
typedef struct es_event_which {
    const es_event_handler *handler;
    es_term id; /* es_none(): the handler has no id */
} es_event_which;

/* The behaviour of an event manager, for es_start(&es_event_manager, es_nil()) and the functions like it, or
 * for a supervisor's child. The manager traps exits. */
ES_API extern const es_behaviour es_event_manager;

/* Tells the library that the program defines this handler. ES_EVENT_HANDLER() calls it before main(), or when
 * its shared object is loaded. */
ES_API void esi_event_announce(es_event_handler *handler);

ES_API es_err esi_event_add(es_term to, es_event_which which, es_term args, bool is_supervised, es_term *out);
ES_API es_err esi_event_delete(es_term to, es_event_which which, es_term args, es_term *out);
ES_API es_err esi_event_swap(es_term to, es_event_which old, es_term old_args, es_event_which by,
                             es_term args, bool is_supervised, es_term *out);
ES_API es_err esi_event_call(es_term to, es_event_which which, es_term request, int64_t timeout_ms,
                             es_term *out);
ES_API es_err esi_event_notify(es_term to, es_term event);
ES_API es_err esi_event_sync_notify(es_term to, es_term event);
ES_API es_err esi_event_handlers(es_term to, es_term *out);
ES_API es_answer esi_with_swap(es_answer answer, es_term old_args, es_event_which by, es_term args);

#if ESI_HIDES_MACROS
#pragma GCC system_header
#endif

/* As `answer`, of event, info or call, and removes the handler: terminate gets remove_handler. */
ES_API es_answer es_with_remove(es_answer answer);
#define es_remove_handler() es_with_remove(es_ok())

ES_END_DECLS

#ifndef __cplusplus
/* Identifies a handler: ES_HANDLER(alarm_handler), or ES_HANDLER(alarm_handler, id). The id, any term,
 * distinguishes several handlers of one kind. */
#define ES_HANDLER(...) ESI_HANDLER_PICK(__VA_ARGS__, ESI_HANDLER2, ESI_HANDLER1, ~)(__VA_ARGS__)

#define ESI_HANDLER_PICK(a, b, c, ...) c
#define ESI_HANDLER1(handler_)         ((es_event_which){.handler = &(handler_)})
#define ESI_HANDLER2(handler_, id_)    ((es_event_which){.handler = &(handler_), .id = esi_lend(ES_T(id_))})

/* As `answer`, of event, info or call, and replaces the handler by `by`: its terminate gets `old_args`, and
 * the init of `by` gets {args, result of terminate}. `by` does not see the current event. If its init
 * refuses, no handler takes the place. */
#define es_with_swap(answer, old_args, by, args) \
    esi_with_swap((answer), esi_lend(ES_T(old_args)), (by), esi_lend(ES_T(args)))
#define es_swap_handler(old_args, by, args) es_with_swap(es_ok(), (old_args), (by), (args))

/* Starts a manager. `options` is made by ES_WITH(), or NULL. Returns the pid, or ES_NO_PID, see es_start().
 * Process only. Source: gen_event:start/2. */
#define es_event_start(options) esi_started((options), &es_event_manager, es_nil())

/* For this and all following macros: `to` is the pid or name of a manager. Errors: ES_ECLOSED (the manager
 * does not exist, or ended during the call: `*why` or `*out` is the reason, which the caller owns until
 * es_drop()), ES_ENOPROC, ES_ENOMEM, ES_ELIMIT, and ES_ETAKEN (the program has another handler of that name).
 * They wait for the manager without a time limit, unless they have a time-out. Process only.
 *
 * Adds a handler. ES_EINVAL: its init refused or failed, and `*why` (may be NULL) is {error, Reason} or
 * {'EXIT', Reason}, which the caller owns until es_drop(). The same kind may be added several times, also
 * without an id. Source: gen_event:add_handler/3. */
#define es_event_add(to, which, args, why) \
    esi_event_add(esi_lend(ESI_TO(to)), (which), esi_lend(ES_T(args)), false, (why))

/* As es_event_add(), and the caller supervises the handler: caller and manager are linked, and the handler is
 * removed when the caller ends. If the handler is removed first, the caller gets {gen_event_EXIT, Handler,
 * Reason}. The reason is normal (the handler was deleted or removed itself), shutdown (the manager stops),
 * {swapped, New, Pid | false} (another handler replaced it, which Pid supervises), {'EXIT', R},
 * {bad_return_value, What} or module_closed. Source: gen_event:add_sup_handler/3. */
#define es_event_add_supervised(to, which, args, why) \
    esi_event_add(esi_lend(ESI_TO(to)), (which), esi_lend(ES_T(args)), true, (why))

/* Removes a handler. Its terminate gets `args`, and its result is written to `*out` (may be NULL), which the
 * caller owns until es_drop(). ES_ENOTFOUND: there is no such handler. Source: gen_event:delete_handler/3. */
#define es_event_delete(to, which, args, out) \
    esi_event_delete(esi_lend(ESI_TO(to)), (which), esi_lend(ES_T(args)), (out))

/* Replaces the handler `old` by `by`; no event comes in between. terminate of the old one gets `old_args`,
 * and init of the new one gets {args, result of terminate}, or {args, error} if `old` does not exist.
 * ES_EINVAL as es_event_add(), with {error, that reason} in `*why`; the old handler is then removed. The
 * process that supervises the old handler also supervises the new one. With es_event_swap_supervised() the
 * caller does. Source: gen_event:swap_handler/3, swap_sup_handler/3. */
#define es_event_swap(to, old, old_args, by, args, why)                                                      \
    esi_event_swap(esi_lend(ESI_TO(to)), (old), esi_lend(ES_T(old_args)), (by), esi_lend(ES_T(args)), false, \
                   (why))
#define es_event_swap_supervised(to, old, old_args, by, args, why)                                          \
    esi_event_swap(esi_lend(ESI_TO(to)), (old), esi_lend(ES_T(old_args)), (by), esi_lend(ES_T(args)), true, \
                   (why))

/* Sends a request to one handler and waits for its answer, which is written to `*out`. The caller owns it
 * until es_drop().
 *   ES_ENOTFOUND  there is no such handler ({error, bad_module})
 *   ES_ECLOSED    the handler was removed by an error before it answered, and `*out` is {'EXIT', R} or
 *                 {bad_return_value, What}; or it does not know the request, and `*out` is {undef, Request};
 *                 or the manager ended, or does not exist, and `*out` is the reason
 *   ES_ETIMEOUT   there was no answer within `timeout_ms`; a late answer is dropped
 *
 * Source: gen_event:call/4. */
#define es_event_call(to, which, request, timeout_ms, out) \
    esi_event_call(esi_lend(ESI_TO(to)), (which), esi_lend(ES_T(request)), (timeout_ms), (out))

/* Sends an event to all handlers, without a wait. Returns ES_OK also if there is no such process. Any thread.
 * Source: gen_event:notify/2. */
#define es_event_notify(to, event) esi_event_notify(esi_lend(ESI_TO(to)), esi_lend(ES_T(event)))

/* Sends an event to all handlers and waits until they have handled it. Source: gen_event:sync_notify/2. */
#define es_event_sync_notify(to, event) esi_event_sync_notify(esi_lend(ESI_TO(to)), esi_lend(ES_T(event)))

/* Writes the list of the manager's handlers to `*out`: the newest first, each as Name or {Name, Id}. The
 * caller owns it until es_drop(). Source: gen_event:which_handlers/1. */
#define es_event_handlers(to, out) esi_event_handlers(esi_lend(ESI_TO(to)), (out))

/* Defines `es_event_handler handler`, whose state has the type S. The other arguments are the fields above;
 * the compiler checks each against S. */
#define ES_EVENT_HANDLER(handler, S, ...)                                                               \
    ESI_STATE_TYPE(handler, S);                                                                         \
    static const struct handler##_callbacks {                                                           \
        es_answer (*init)(esi_state_of_##handler *, es_term);                                           \
        es_answer (*event)(esi_state_of_##handler *, es_term);                                          \
        es_answer (*call)(esi_state_of_##handler *, es_term, es_from);                                  \
        es_answer (*info)(esi_state_of_##handler *, es_term);                                           \
        es_term (*terminate)(esi_state_of_##handler *, es_term);                                        \
        es_err (*code_change)(esi_state_of_##handler *, es_term, es_term);                              \
        es_term (*format_status)(esi_state_of_##handler *, es_atom);                                    \
        const struct es_struct_descriptor *state;                                                       \
        void (*configure)(esi_state_of_##handler *);                                                    \
    } handler##_has = {__VA_ARGS__};                                                                    \
    static void esi_configure_##handler(void *self)                                                     \
    {                                                                                                   \
        if (handler##_has.configure)                                                                    \
            handler##_has.configure((esi_state_of_##handler *)self);                                    \
    }                                                                                                   \
    static es_answer handler##_init_(void *self, es_term args)                                          \
    {                                                                                                   \
        return handler##_has.init ? handler##_has.init((esi_state_of_##handler *)self, args) : es_ok(); \
    }                                                                                                   \
    static es_answer handler##_event_(void *self, es_term event)                                        \
    {                                                                                                   \
        return handler##_has.event ? handler##_has.event((esi_state_of_##handler *)self, event)         \
                                   : esi_unknown(event);                                                \
    }                                                                                                   \
    static es_answer handler##_call_(void *self, es_term request, es_from from)                         \
    {                                                                                                   \
        return handler##_has.call ? handler##_has.call((esi_state_of_##handler *)self, request, from)   \
                                  : esi_unknown(request);                                               \
    }                                                                                                   \
    static es_answer handler##_info_(void *self, es_term message)                                       \
    {                                                                                                   \
        return handler##_has.info ? handler##_has.info((esi_state_of_##handler *)self, message)         \
                                  : esi_unknown(message);                                               \
    }                                                                                                   \
    static es_term handler##_terminate_(void *self, es_term why)                                        \
    {                                                                                                   \
        return handler##_has.terminate ? handler##_has.terminate((esi_state_of_##handler *)self, why)   \
                                       : es_from_atom(es_am_ok);                                        \
    }                                                                                                   \
    static es_err handler##_code_change_(void *self, es_term old, es_term extra)                        \
    {                                                                                                   \
        return handler##_has.code_change                                                                \
                   ? handler##_has.code_change((esi_state_of_##handler *)self, old, extra)              \
                   : ES_OK;                                                                             \
    }                                                                                                   \
    static es_term handler##_format_status_(void *self, es_atom why)                                    \
    {                                                                                                   \
        return handler##_has.format_status                                                              \
                   ? handler##_has.format_status((esi_state_of_##handler *)self, why)                   \
                   : esi_state_term(handler##_has.state, self);                                         \
    }                                                                                                   \
    static es_err handler##_replace_state_(void *self, es_term state)                                   \
    {                                                                                                   \
        return esi_state_from_term(handler##_has.state, state, self);                                   \
    }                                                                                                   \
    es_event_handler handler = {#handler,                                                               \
                                sizeof(esi_state_of_##handler),                                         \
                                handler##_init_,                                                        \
                                handler##_event_,                                                       \
                                handler##_call_,                                                        \
                                handler##_info_,                                                        \
                                handler##_terminate_,                                                   \
                                handler##_code_change_,                                                 \
                                handler##_format_status_,                                               \
                                handler##_replace_state_,                                               \
                                NULL,                                                                   \
                                esi_configure_##handler,                                                \
                                {0}};                                                                   \
    __attribute__((constructor(200))) static void handler##_announce_(void)                             \
    {                                                                                                   \
        esi_event_announce(&handler);                                                                   \
    }                                                                                                   \
    ESI_PART_WITH_STATE_TYPE(handler, ESI_PART_HANDLER, S)                                              \
    ESI_CLOSES(handler)                                                                                 \
    _Static_assert(1, "")
#endif
#endif
