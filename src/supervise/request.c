/* request.c - answers the requests to a supervisor, which are Erlang's own messages. */
#include "proc/node/hooks.h"
#include "supervise/supervisor.h"

#include <engset/link.h>
#include <string.h>
#include "base/alloc.h"
#include "behaviour/retry.h"
#include "proc/call/call.h"
#include "proc/process/memory.h"
#include "supervise/backoff.h"
#include "supervise/spec.h"
#include "term/build.h"

ES_ATOMS(specs, active, supervisors, workers, get_childspec, significant, modules, notsup, invalid_child_spec,
         which_child);

/* Replies when the request is done. Without memory the reply comes a little later. */
static void request_answer(struct esi_gen *gen, es_literal x)
{
    ESI_RETRY(es_reply_to(gen->from, x));
    gen->from = es_none();
}
#define ANSWER(x)       request_answer(gen, ES_T(x))
#define ANSWER_ERROR(x) request_answer(gen, ES_TUPLE(es_am_error, x))

/* `info` is what the start function returned besides the pid, or none. */
static void answer_started(struct esi_gen *gen, const struct esi_child *child, es_term info)
{
    if (es_is_none(info))
        ANSWER(ES_TUPLE(es_am_ok, child->pid));
    else
        ANSWER(ES_TUPLE(es_am_ok, child->pid, info));
    es_drop(info);
}

static void not_added(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child, es_term why)
{
    esi_child_list_remove(&s->children, child);
    ANSWER_ERROR(why);
    es_drop(why);
}

static void not_restarted(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child, es_term why)
{
    (void)s, (void)child;
    ANSWER_ERROR(why);
    es_drop(why);
}

/* Starts a child of a simple_one_for_one supervisor. It has no id. With `has_via`, `extra` is {Name, Args}. */
static void start_one_more(struct esi_gen *gen, struct esi_supervisor *s, es_term extra, bool has_via)
{
    es_term why = es_none(), args = es_none();
    struct esi_child *child = NULL;
    if (esi_keep_try(extra, &args) == ES_OK)
        child = esi_child_list_add(&s->children, s->spec.children, es_none(), args);
    if (!child) {
        es_drop(args);
        ANSWER_ERROR(es_am_system_limit);
        return;
    }
    child->has_via = has_via;
    es_err error = esi_sup_start(s, child, ESI_START_NEW, not_added, &why);
    if (error == ES_OK) {
        answer_started(gen, child, why);
    } else if (error == ES_EEXIST && has_via) {
        esi_child_list_remove(&s->children, child);
        ANSWER(es_am_already_registered);
    } else if (error == ES_EIGNORE) {
        esi_child_list_remove(&s->children, child);
        ANSWER(ES_TUPLE(es_am_ok, es_am_undefined));
    } else {
        not_added(gen, s, child, why);
    }
}

static void already(struct esi_gen *gen, const struct esi_child *child)
{
    if (child->state == ESI_CHILD_UP)
        ANSWER_ERROR(ES_TUPLE(es_am_already_started, child->pid));
    else
        ANSWER_ERROR(es_am_already_present);
}

/* Takes ownership of `spec`: the list of children keeps it, or it is freed. */
static void start_new_child(struct esi_gen *gen, struct esi_supervisor *s, es_child_spec *spec)
{
    es_term why = es_none();
    es_atom id;
    struct esi_child *same = spec->id && es_atom_make(spec->id, strlen(spec->id), &id) == ES_OK
                                 ? esi_child_list_by_id(&s->children, es_from_atom(id))
                                 : NULL;
    if (same) {
        already(gen, same);
        es_free(spec);
        return;
    }
    struct esi_child *child = esi_sup_admit(s, spec, &why);
    if (!child) {
        ANSWER_ERROR(why);
        es_drop(why);
        es_free(spec);
        return;
    }
    child->has_own_spec = true;
    esi_sup_check_backoff(s, spec);
    es_err error = esi_sup_start(s, child, ESI_START_NEW, not_added, &why);
    if (error == ES_OK) {
        answer_started(gen, child, why);
    } else if (error == ES_EIGNORE) {
        ANSWER(ES_TUPLE(es_am_ok, es_am_undefined));
        if (spec->restart == ES_TEMPORARY)
            esi_child_list_remove(&s->children, child);
    } else {
        not_added(gen, s, child, why);
    }
}

/* Finds a child by its id. A child of simple_one_for_one is found by its pid, or, while it is restarting, by
 * the last pid that it had. Source: OTP supervisor, find_child/2. */
static struct esi_child *child_named(const struct esi_supervisor *s, es_term id)
{
    es_pid pid;
    if (!esi_sup_is_simple(s))
        return esi_child_list_by_id(&s->children, id);
    if (!es_get_pid(id, &pid) || pid.node)
        return NULL;
    struct esi_child *child = esi_child_list_by_pid(&s->children, pid);
    return child ? child : esi_child_list_restarting(&s->children, pid.id);
}

static void terminate_child(struct esi_gen *gen, struct esi_supervisor *s, es_term id)
{
    struct esi_child *child = child_named(s, id);
    es_pid pid;
    if (esi_sup_is_simple(s) && !es_get_pid(id, &pid)) {
        ANSWER_ERROR(es_am_simple_one_for_one);
    } else if (!child) {
        if (esi_sup_is_simple(s) && !pid.node && !es_is_alive(pid))
            ANSWER(es_am_ok);
        else
            ANSWER_ERROR(es_am_not_found);
    } else {
        esi_sup_stop(s, child);
        child->is_due = false;
        if (child->spec->restart == ES_TEMPORARY || esi_sup_is_simple(s))
            esi_child_list_remove(&s->children, child);
        ANSWER(es_am_ok);
    }
}

static void restart_child(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child)
{
    es_term why = es_none();
    if (child->state == ESI_CHILD_UP) {
        ANSWER_ERROR(es_am_running);
    } else if (child->state == ESI_CHILD_RESTARTING) {
        ANSWER_ERROR(es_am_restarting);
    } else {
        es_err error = esi_sup_start(s, child, ESI_START_URGENT, not_restarted, &why);
        if (error == ES_OK)
            answer_started(gen, child, why);
        else if (error == ES_EIGNORE)
            ANSWER(ES_TUPLE(es_am_ok, es_am_undefined));
        else
            not_restarted(gen, s, child, why);
    }
}

static void delete_child(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child)
{
    if (child->state == ESI_CHILD_UP) {
        ANSWER_ERROR(es_am_running);
    } else if (child->state == ESI_CHILD_RESTARTING) {
        ANSWER_ERROR(es_am_restarting);
    } else {
        esi_child_list_remove(&s->children, child);
        ANSWER(es_am_ok);
    }
}

static es_atom request_module_of(const struct esi_child *child)
{
    es_atom module = es_am_undefined;
    const es_behaviour *behaviour = esi_child_is_closed(child) ? NULL : child->spec->behaviour;
    const char *name = behaviour ? behaviour->name : "undefined";
    (void)!es_atom_make(name, strlen(name), &module);
    return module;
}

static es_atom restart_word(es_restart restart)
{
    return restart == ES_PERMANENT   ? es_am_permanent
           : restart == ES_TRANSIENT ? es_am_transient
                                     : es_am_temporary;
}

static es_term shown_id(const struct esi_child *child)
{
    return child->is_named ? esi_child_id(child) : es_from_atom(es_am_undefined);
}

/* Replies the child's spec with the defaults filled in. `start` shows the behaviour's name and the arguments
 * of init. */
static void tell_child_spec(struct esi_gen *gen, const struct esi_child *child)
{
    const es_child_spec *spec = child->spec;
    const es_term args = child->has_via ? es_tuple_get(child->args, 1) : child->args;
    int64_t ms = esi_shutdown_ms_of(spec);
    es_term shutdown = ms == ES_BRUTAL_KILL ? es_from_atom(es_am_brutal_kill)
                       : ms == ES_INFINITY  ? es_from_atom(es_am_infinity)
                                            : es_lend(ES_T(ms));
    es_atom module = request_module_of(child),
            type = spec->type == ES_CHILD_SUPERVISOR ? es_am_supervisor : es_am_worker;
    ANSWER(ES_TUPLE(es_am_ok, ES_MAP(es_am_id, shown_id(child), es_am_start,
                                     ES_TUPLE(module, es_am_start_link, ES_LIST(args)), es_am_restart,
                                     restart_word(spec->restart), significant, spec->significant,
                                     es_am_shutdown, shutdown, es_am_type, type, modules, ES_LIST(module))));
}

/* Builds the entry of a child for which_children. */
static es_term request_shown(uint64_t **at, const struct esi_child *child, es_atom module)
{
    uint64_t *elements;
    es_term state =
        child->state == ESI_CHILD_RESTARTING ? es_from_atom(es_am_restarting) : es_from_atom(es_am_undefined);
    es_term tuple = esi_put_tuple(at, 4, &elements);
    elements[0] = shown_id(child).w;
    elements[1] = child->state == ESI_CHILD_UP ? esi_from_local_pid(child->pid.id).w : state.w;
    elements[2] = child->spec->type == ES_CHILD_SUPERVISOR ? es_am_supervisor.w : es_am_worker.w;
    es_term cell = esi_put_cons(at, es_from_atom(module), es_nil());
    elements[3] = cell.w;
    return tuple;
}

enum { SHOWN_WORDS = 1 + 4 + 2 + 2 };

static es_term all_shown(const struct esi_supervisor *s, uint64_t *at)
{
    es_term list = es_nil();
    ESI_LIST_EACH(node, &s->children.order)
    {
        struct esi_child *child = ESI_CHILD_OF(node);
        es_term tuple = request_shown(&at, child, request_module_of(child));
        list = esi_put_cons(&at, tuple, list);
    }
    return list;
}

/* The only answer that may be long. If there is no memory for it, the reply is an error. */
static void which_children(struct esi_gen *gen, struct esi_supervisor *s)
{
    uint64_t *words = esi_alloc_try((size_t)(s->children.count + 1) * SHOWN_WORDS * sizeof(uint64_t));
    if (!words || es_reply_to(gen->from, all_shown(s, words)) == ES_ENOMEM)
        ANSWER_ERROR(es_am_system_limit);
    gen->from = es_none();
    es_free(words);
}

static void which_child_is(struct esi_gen *gen, const struct esi_supervisor *s, es_term id)
{
    uint64_t words[SHOWN_WORDS], *at = words;
    const struct esi_child *child = child_named(s, id);
    if (esi_sup_is_simple(s) && !es_is_pid(id))
        ANSWER_ERROR(es_am_simple_one_for_one);
    else if (!child)
        ANSWER_ERROR(es_am_not_found);
    else
        ANSWER(ES_TUPLE(es_am_ok, request_shown(&at, child, request_module_of(child))));
}

static void count_children(struct esi_gen *gen, struct esi_supervisor *s)
{
    const struct esi_child_list *f = &s->children;
    int64_t described = esi_sup_is_simple(s) ? 1 : f->count;
    ANSWER(ES_LIST(ES_TUPLE(specs, described), ES_TUPLE(active, f->up), ES_TUPLE(supervisors, f->supervisors),
                   ES_TUPLE(workers, f->count - f->supervisors)));
}

/* Finds a child by its id. NULL: there is none, and the caller has got an error. */
static struct esi_child *needed(struct esi_gen *gen, struct esi_supervisor *s, es_term id)
{
    struct esi_child *child = esi_sup_is_simple(s) ? NULL : esi_child_list_by_id(&s->children, id);
    if (esi_sup_is_simple(s))
        ANSWER_ERROR(es_am_simple_one_for_one);
    else if (!child)
        ANSWER_ERROR(es_am_not_found);
    return child;
}

static void add_child(struct esi_gen *gen, struct esi_supervisor *s, es_bin packed)
{
    es_child_spec *spec = esi_sup_is_simple(s) ? NULL : esi_spec_unpack(packed);
    if (esi_sup_is_simple(s))
        ANSWER_ERROR(es_am_simple_one_for_one);
    else if (!spec)
        ANSWER_ERROR(es_am_system_limit);
    else
        start_new_child(gen, s, spec);
}

/* The id in a child specification of Erlang, a map or a tuple; none: it is no such specification. */
static es_term id_in_erlang_spec(es_term spec)
{
    return es_tuple_size(spec) == 6 ? es_tuple_get(spec, 0)
           : es_is_map(spec)        ? es_map_get(spec, es_from_atom(es_am_id))
                                    : es_none();
}

/* Its start function is one of Erlang, which cannot run here. */
static void refuse_erlang_spec(struct esi_gen *gen, const struct esi_supervisor *s, es_term id)
{
    const struct esi_child *same = esi_child_list_by_id(&s->children, id);
    if (same)
        already(gen, same);
    else
        ANSWER_ERROR(notsup);
}

void esi_sup_call(struct esi_gen *gen, es_term request, es_from from)
{
    struct esi_supervisor *s = esi_sup_of(gen);
    struct esi_child *child;
    es_term x, via;
    es_bin spec;
    gen->at = ESI_AT_CALL;
    gen->from = from;
    if (es_is_tuple(request) && !es_match(request, ES_TUPLE(get_childspec, ES_ANY)) &&
        !es_match(request, ES_TUPLE(which_child, ES_ANY)) && !esi_caller_may_change(from)) {
        ANSWER_ERROR(es_am_not_allowed);
    } else if (es_match(request, ES_TUPLE(es_am_start_child, &spec)) && esi_is_packed_spec(spec)) {
        add_child(gen, s, spec);
    } else if (esi_sup_is_simple(s) && es_match(request, ES_TUPLE(es_am_start_child, &x))) {
        start_one_more(gen, s, x, false);
    } else if (es_match(request, ES_TUPLE(es_am_start_child, &via, &x)) && esi_is_via(via)) {
        if (esi_sup_is_simple(s) && !s->spec.children->start)
            start_one_more(gen, s, es_lend(ES_TUPLE(via, x)), true);
        else
            ANSWER(es_am_badarg);
    } else if (es_match(request, ES_TUPLE(es_am_start_child, &x)) && !es_is_none(id_in_erlang_spec(x))) {
        refuse_erlang_spec(gen, s, id_in_erlang_spec(x));
    } else if (es_match(request, ES_TUPLE(es_am_start_child, &x)) && !es_get_bin(x, &spec)) {
        ANSWER_ERROR(ES_TUPLE(invalid_child_spec, x));
    } else if (es_match(request, ES_TUPLE(es_am_terminate_child, &x))) {
        terminate_child(gen, s, x);
    } else if (es_match(request, ES_TUPLE(es_am_restart_child, &x))) {
        if ((child = needed(gen, s, x)))
            restart_child(gen, s, child);
    } else if (es_match(request, ES_TUPLE(es_am_delete_child, &x))) {
        if ((child = needed(gen, s, x)))
            delete_child(gen, s, child);
    } else if (es_match(request, ES_TUPLE(get_childspec, &x))) {
        child = child_named(s, x);
        if (child)
            tell_child_spec(gen, child);
        else
            ANSWER_ERROR(es_am_not_found);
    } else if (es_match(request, ES_TUPLE(which_child, &x))) {
        which_child_is(gen, s, x);
    } else if (es_is(request, es_am_which_children)) {
        which_children(gen, s);
    } else if (es_is(request, es_am_count_children)) {
        count_children(gen, s);
    } else if (!esi_sup_serve_proxy(s, request, from) && !esi_sup_serve_transition(gen, request)) {
        esi_refuse_call(from, es_lend(ES_TUPLE(es_am_undef, request)));
    }
    gen->at = ESI_AT_NOTHING;
}
