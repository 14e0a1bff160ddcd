/* event_ask.c - sends events and requests to an event manager, as Erlang's messages {notify, Event} and {Pid,
 * From, Request}. */
#include <engset/event.h>

#include <string.h>
#include "base/uninterrupted.h"
#include "behaviour/answer.h"
#include "behaviour/closed.h"
#include "behaviour/event.h"
#include "behaviour/part.h"
#include "behaviour/why.h"
#include "proc/call/call.h"
#include "proc/node/hooks.h"
#include "proc/process/misuse.h"

/* ------------------------------------------------------------ the handlers of the program */

/* Newest first. `lock` guards the list and its links. A handler lies in its module, which may be closed. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static es_event_handler *known;

/* Call with the lock held. */
static bool event_ask_is_known(const es_event_handler *handler)
{
    for (const es_event_handler *h = known; h; h = h->next)
        if (h == handler)
            return true;
    return false;
}

void esi_event_announce(es_event_handler *handler)
{
    esi_declares();
    uint32_t before = esi_uninterrupted_lock(&lock);
    if (!event_ask_is_known(handler)) {
        handler->next = known;
        known = handler;
    }
    esi_uninterrupted_unlock(&lock, before);
}

__attribute__((constructor(150))) static void event_ask_register(void)
{
    static struct esi_closed_list list = {&lock, (void *)&known, offsetof(es_event_handler, next), NULL};
    esi_closed_keep_clean(&list);
}

const es_event_handler *esi_event_known(const char *name)
{
    const es_event_handler *found = NULL;
    uint32_t before = esi_uninterrupted_lock(&lock);
    /* The oldest handler with that name counts; which_term() refuses the others. */
    for (const es_event_handler *h = known; h; h = h->next)
        if (strcmp(h->name, name) == 0 && esi_is_current(h))
            found = h;
    esi_uninterrupted_unlock(&lock, before);
    return esi_current(found);
}

/* Returns the name of a handler: Name, or {Name, Id}. The caller owns it. */
static es_err which_term(es_event_which which, es_term *out)
{
    es_atom name;
    if (!which.handler)
        return es_fail(ES_EINVAL, "event: no handler is named: write ES_HANDLER(handler)");
    es_err error = es_atom_make(which.handler->name, strlen(which.handler->name), &name);
    if (error != ES_OK)
        return es_fail(error, "event: no atom for the handler's name");
    if (esi_event_known(which.handler->name) != esi_current(which.handler))
        return es_fail(ES_ETAKEN, "event: the program has another handler %s", which.handler->name);
    *out = es_is_none(which.id) ? es_from_atom(name) : es_keep(ES_TUPLE(name, which.id));
    return ES_OK;
}

/* ------------------------------------------------------------ requests */

ES_ATOMS(sync_notify, which_handlers, add_handler, add_sup_handler, delete_handler, swap_handler,
         swap_sup_handler, module_not_found, bad_module, bad_return_value);

static es_err event_ask_ask(es_term to, es_term request, int64_t timeout_ms, es_term *answer)
{
    *answer = es_none();
    return esi_try_call_as(esi_from_local_pid(es_self().id), to, request, timeout_ms, answer);
}

/* Gives the answer to the caller in `*out`, or frees it if `out` is NULL. */
static es_err event_ask_give(es_err error, es_term answer, es_term *out)
{
    if (out)
        *out = answer;
    else
        es_drop(answer);
    return error;
}

/* As event_ask_give(), for an answer that is `ok` or the reason for a failure. */
static es_err give_ok(es_err error, es_term answer, es_term *out)
{
    if (error == ES_OK && !es_is(answer, es_am_ok))
        error = esi_fail_why(ES_EINVAL, answer, "event: the handler was not added");
    return event_ask_give(error, answer, out);
}

es_err esi_event_add(es_term to, es_event_which which, es_term args, bool is_supervised, es_term *out)
{
    es_term name, answer;
    es_err error = which_term(which, &name);
    if (error != ES_OK)
        return event_ask_give(error, es_none(), out);
    if (is_supervised)
        error = event_ask_ask(to, es_lend(ES_TUPLE(add_sup_handler, name, args, es_self())), ES_INFINITY,
                              &answer);
    else
        error = event_ask_ask(to, es_lend(ES_TUPLE(add_handler, name, args)), ES_INFINITY, &answer);
    es_drop(name);
    return give_ok(error, answer, out);
}

es_err esi_event_delete(es_term to, es_event_which which, es_term args, es_term *out)
{
    es_term name, answer;
    es_err error = which_term(which, &name);
    if (error != ES_OK)
        return event_ask_give(error, es_none(), out);
    error = event_ask_ask(to, es_lend(ES_TUPLE(delete_handler, name, args)), ES_INFINITY, &answer);
    es_drop(name);
    if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_error, module_not_found)))
        error = es_fail(ES_ENOTFOUND, "event: the manager has no such handler");
    return event_ask_give(error, answer, out);
}

es_err esi_event_swap(es_term to, es_event_which old, es_term old_args, es_event_which by, es_term args,
                      bool is_supervised, es_term *out)
{
    es_term old_name, name = es_none(), answer = es_none();
    es_err error = which_term(old, &old_name);
    if (error != ES_OK)
        return event_ask_give(error, es_none(), out);
    error = which_term(by, &name);
    if (error == ES_OK && is_supervised)
        error =
            event_ask_ask(to, es_lend(ES_TUPLE(swap_sup_handler, old_name, old_args, name, args, es_self())),
                          ES_INFINITY, &answer);
    else if (error == ES_OK)
        error = event_ask_ask(to, es_lend(ES_TUPLE(swap_handler, old_name, old_args, name, args)),
                              ES_INFINITY, &answer);
    es_drop(name);
    es_drop(old_name);
    return give_ok(error, answer, out);
}

/* Gives the caller a copy of `fault`, which is a part of `answer`. */
static es_err give_fault(es_term answer, es_term fault, es_term *out)
{
    if (out)
        *out = es_keep(fault);
    es_err error = esi_fail_why(ES_ECLOSED, fault, "event: the handler made an error and was removed");
    es_drop(answer);
    return error;
}

es_err esi_event_call(es_term to, es_event_which which, es_term request, int64_t timeout_ms, es_term *out)
{
    es_term name, answer, fault;
    es_err error = which_term(which, &name);
    if (error != ES_OK)
        return event_ask_give(error, es_none(), out);
    error = event_ask_ask(to, es_lend(ES_TUPLE(es_am_call, name, request)), timeout_ms, &answer);
    es_drop(name);
    if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_error, &fault)) &&
        (es_match(fault, ES_TUPLE(es_am_EXIT, ES_ANY)) ||
         es_match(fault, ES_TUPLE(bad_return_value, ES_ANY))))
        return give_fault(answer, fault, out);
    if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_error, bad_module)))
        error = es_fail(ES_ENOTFOUND, "event: the manager has no such handler");
    return event_ask_give(error, answer, out);
}

es_err esi_event_sync_notify(es_term to, es_term event)
{
    es_term answer;
    es_err error = event_ask_ask(to, es_lend(ES_TUPLE(sync_notify, event)), ES_INFINITY, &answer);
    return event_ask_give(error, answer, NULL);
}

es_err esi_event_handlers(es_term to, es_term *out)
{
    es_term answer;
    es_err error = event_ask_ask(to, es_from_atom(which_handlers), ES_INFINITY, &answer);
    return event_ask_give(error, answer, out);
}

es_err esi_event_notify(es_term to, es_term event)
{
    es_err error = esi_send_term(to, es_lend(ES_TUPLE(es_am_notify, event)));
    return error == ES_ENAME ? ES_OK : error; /* an unknown name is no error, as in OTP */
}

/* ------------------------------------------------------------ removal and replacement */

es_answer es_with_remove(es_answer answer)
{
    answer.then = ESI_THEN_REMOVE;
    return answer;
}

es_answer esi_with_swap(es_answer answer, es_term old_args, es_event_which by, es_term args)
{
    es_term name;
    if (which_term(by, &name) != ES_OK)
        esi_misuse("swap_handler",
                   "the name of the new handler is too long, or another handler has it. Rename the handler");
    answer.then = ESI_THEN_SWAP;
    answer.reply = es_keep(ES_TUPLE(old_args, name, args));
    es_drop(name);
    return answer;
}
