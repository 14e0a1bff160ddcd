/* sys.c - answers {system, From, Request} in a behaviour's process. These are Erlang's own messages, which
 * sys and observer of an Erlang node send too.
 *
 * A suspended process handles only such requests and its parent's end. It keeps a stack meanwhile. Source:
 * OTP sys. */
#include <engset/receive.h>
#include <engset/registry.h>
#include <engset/link.h>
#include <engset/sys.h>
#include "behaviour/debug.h"
#include "behaviour/gen.h"
#include "behaviour/retry.h"
#include "proc/call/call.h"
#include "proc/process/memory.h"
#include "proc/process/sensitive.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"
#include "proc/node/hooks.h"

ES_ATOMS(unknown_system_msg, replace_state_with, not_suspended, bad_state, heartbeat, peek_state);

static bool is_suspended(const struct esi_gen *gen)
{
    return gen->more && gen->more->is_suspended;
}

static es_atom sys_status_of(const struct esi_gen *gen)
{
    return is_suspended(gen) ? es_am_suspended : es_am_running;
}

/* Sends the answer. Without memory the caller, which waits, gets {error, system_limit}, if necessary a little
 * later. */
static void sys_tell(es_from from, es_literal x)
{
    if (es_reply_to(from, x) == ES_ENOMEM)
        ESI_RETRY(es_reply_to(from, ES_TUPLE(es_am_error, es_am_system_limit)));
}
#define TELL(from, x) sys_tell((from), ES_T(x))

/* A sensitive process shows its state to no other node. */
static es_term sys_state_for(struct esi_gen *gen, es_from from)
{
    es_pid caller;
    if (es_match(from, ES_TUPLE(&caller, ES_ANY)) && caller.node && esi_is_sensitive(es_self()))
        return es_none();
    return gen->kind->state(gen, es_am_normal);
}

static void get_state(struct esi_gen *gen, es_from from)
{
    es_pid caller;
    es_term state = sys_state_for(gen, from);
    if (es_is_none(state))
        state = es_from_atom(es_am_undefined);
    if (es_match(from, ES_TUPLE(&caller, ES_ANY)) && caller.node && esi_remote_hooks.tell_state)
        esi_remote_hooks.tell_state(from, state);
    else
        TELL(from, state);
    es_drop(state);
}

/* Confirms a request that was carried out. Repeats the answer until there is memory for it. */
static void tell_ok(es_from from)
{
    ESI_RETRY(es_reply_to(from, es_am_ok));
}

static void sys_replace_state(struct esi_gen *gen, es_from from, es_term new)
{
    es_err error = gen->kind->replace_state(gen, new);
    if (error == ES_OK)
        tell_ok(from);
    else if (error == ES_ENOMEM)
        TELL(from, ES_TUPLE(es_am_error, es_am_system_limit));
    else
        TELL(from, ES_TUPLE(es_am_error, ES_TUPLE(bad_state, new)));
}

/* Answers {status, Pid, {module, Mod}, [PDict, SysState, Parent, Debug, Misc]}. */
static void get_status(struct esi_gen *gen, es_from from)
{
    es_atom name = es_am_undefined, kind = es_am_undefined;
    es_info info;
    (void)!es_atom_make(gen->behaviour->name, strlen(gen->behaviour->name), &name);
    (void)!es_atom_make(gen->kind->name, strlen(gen->kind->name), &kind);
    (void)!es_process_info(es_self(), &info);
    es_term state = sys_state_for(gen, from);
    const es_literal module = ES_TUPLE(es_am_module, name),
                     shown = ES_TUPLE(es_am_state, es_is_none(state) ? es_from_atom(es_am_undefined) : state);
    /* As supervisor:get_callback_module/1 reads it. */
    const es_literal callback =
        ES_TUPLE(kind, ES_LIST(ES_TUPLE(ES_LIST('C', 'a', 'l', 'l', 'b', 'a', 'c', 'k'), name)));
    const es_literal misc =
        es_atom_equal(kind, es_am_supervisor) ? ES_LIST(module, shown, callback) : ES_LIST(module, shown);
    TELL(from, ES_TUPLE(es_am_status, es_self(), ES_TUPLE(es_am_module, kind),
                        ES_LIST(es_nil(), sys_status_of(gen), info.parent, es_nil(), misc)));
    es_drop(state);
}

static void change_code(struct esi_gen *gen, es_from from, es_term old, es_term extra)
{
    if (!is_suspended(gen)) {
        TELL(from, ES_TUPLE(es_am_error, not_suspended));
        return;
    }
    es_err error = gen->kind->code_change(gen, old, extra);
    if (error == ES_OK)
        tell_ok(from);
    else
        TELL(from, ES_TUPLE(es_am_error, es_strerror(error)));
}

static void set_suspended(struct esi_gen *gen, es_from from, bool is_suspended)
{
    struct esi_gen_more *more = esi_gen_try_more(gen);
    if (more) {
        more->is_suspended = is_suspended;
        if (!is_suspended)
            esi_gen_less(gen);
        tell_ok(from);
    } else {
        TELL(from, ES_TUPLE(es_am_error, es_am_system_limit));
    }
}

bool esi_gen_keeps_idle_time(es_term request)
{
    return es_is(request, heartbeat) || es_is(request, peek_state);
}

/* For an upgrade: the process takes or gives up `name`, {Registry, Key}. Replies the error code. */
static void sys_set_via(es_from from, es_term name, bool takes)
{
    es_atom registry;
    es_term key;
    es_err error = ES_EINVAL;
    if (es_match(name, ES_TUPLE(&registry, &key)))
        error = takes ? es_registry_register(registry, key) : es_registry_unregister(registry, key);
    ESI_RETRY(es_reply_to(from, (int)error));
}

static void sys_answer(struct esi_gen *gen, es_from from, es_term request)
{
    es_term a, b;
    const bool wants_state = es_is(request, es_am_get_state) || es_is(request, peek_state);
    bool changes = !wants_state && !es_is(request, es_am_get_status);
    if (changes && !esi_caller_may_change(from)) {
        TELL(from, ES_TUPLE(es_am_error, es_am_not_allowed));
    } else if (es_is(request, es_am_suspend)) {
        set_suspended(gen, from, true);
    } else if (es_is(request, es_am_resume)) {
        set_suspended(gen, from, false);
    } else if (es_is(request, heartbeat)) {
        tell_ok(from);
    } else if (wants_state) {
        get_state(gen, from);
    } else if (es_is(request, es_am_get_status)) {
        get_status(gen, from);
    } else if (es_match(request, ES_TUPLE(replace_state_with, &a))) {
        sys_replace_state(gen, from, a);
    } else if (es_match(request, ES_TUPLE(es_am_change_code, ES_ANY, &a, &b))) {
        change_code(gen, from, a, b);
    } else if (es_match(request, ES_TUPLE(es_am_via, &a, &b))) {
        sys_set_via(from, a, es_is(b, es_am_true));
    } else if (es_match(request, ES_TUPLE(es_am_debug, &a))) {
        esi_debug_ask(gen, from, a);
    } else if (es_match(request, ES_TUPLE(es_am_terminate, &a))) {
        es_term reason = es_keep(a);
        tell_ok(from);
        esi_gen_stop(gen, reason);
    } else {
        TELL(from, ES_TUPLE(es_am_error, ES_TUPLE(unknown_system_msg, request)));
    }
}

es_pid esi_gen_parent(const struct esi_gen *gen)
{
    struct esi_process *self = esi_enter();
    es_pid parent = {.id = gen->has_parent ? self->parent : 0};
    esi_leave();
    return parent;
}

void esi_gen_system(struct esi_gen *gen, es_from from, es_term request)
{
    es_pid parent = esi_gen_parent(gen);
    sys_answer(gen, from, request);
    while (is_suspended(gen)) {
        es_term reason;
        es_receive {
            es_case(ES_TUPLE(es_am_system, &from, &request))
                sys_answer(gen, from, request);
            es_case_when(ES_TUPLE(es_am_EXIT, parent, &reason), gen->has_parent)
                esi_gen_stop(gen, es_keep(reason));
            es_case_when(ES_TUPLE(es_am_EXIT, es_am_undefined, es_am_shutdown), !gen->has_parent)
                esi_gen_stop(gen, es_from_atom(es_am_shutdown)); /* the node stops */
        }
    }
}
