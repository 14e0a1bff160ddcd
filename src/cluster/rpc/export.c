/* export.c - finds and runs the functions that other nodes may call. */
#include "cluster/rpc/export.h"

#include <engset/logger.h>
#include <engset/match.h>
#include <engset/process.h>
#include <string.h>
#include "base/uninterrupted.h"
#include "behaviour/closed.h"
#include "behaviour/part.h"
#include "proc/process/process.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(erpc, execute_call, execute_cast, return_, erlang, apply);

/* Newest first. `lock` guards the list and its links. Each entry lies in its module, which may be closed. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_exported *exports;

void esi_export_add(struct esi_exported *exported)
{
    esi_declares();
    uint32_t before = esi_uninterrupted_lock(&lock);
    exported->next = exports;
    exports = exported;
    esi_uninterrupted_unlock(&lock, before);
}

__attribute__((constructor(150))) static void export_register(void)
{
    static struct esi_closed_list list = {&lock, (void *)&exports, offsetof(struct esi_exported, next), NULL};
    esi_closed_keep_clean(&list);
}

/* If function.w is 0, any function of the module matches. */
static const struct esi_exported *export_find(es_atom module, es_atom function, int64_t arity)
{
    const char *module_text = es_atom_text(module),
               *function_text = function.w ? es_atom_text(function) : NULL;
    uint32_t before = esi_uninterrupted_lock(&lock);
    const struct esi_exported *e = exports;
    while (e && ((function_text && (e->arity != arity || strcmp(e->function, function_text) != 0)) ||
                 strcmp(e->module, module_text) != 0 || !esi_is_current(e)))
        e = e->next;
    esi_uninterrupted_unlock(&lock, before);
    return e;
}

bool esi_export_exists(es_atom module, es_atom function, int64_t arity)
{
    return export_find(module, function, arity);
}

bool esi_export_run(es_atom module, es_atom function, es_term arguments, es_term *out)
{
    int64_t arity = es_list_length(arguments);
    const struct esi_exported *exported = export_find(module, function, arity);
    if (!exported) {
        es_log(ES_LOG_WARNING, "another node has called %s:%s/%lld, which this program does not export",
               es_atom_text(module), es_atom_text(function), (long long)arity);
        return false;
    }
    *out = exported->run(arguments);
    if (es_is_none(*out))
        *out = es_from_atom(es_am_ok);
    return true;
}

/* [{Module, Function, Arguments, []}]: the stack of Erlang's error undef. */
#define UNDEFINED_AT(module, function, arguments) ES_LIST(ES_TUPLE((module), (function), (arguments), ES_NIL))

/* If there is no memory for the tag, the remote caller sees an es_exit() in the function as an exit
 * signal. */
static void set_exit_tag(es_term tag)
{
    struct esi_process_extra *extra = esi_process_extra(esi_enter());
    if (extra)
        extra->exit_tag = tag;
    esi_leave();
}

/* Replaces a call of erlang:apply/3, or of erlang:apply/2 with `fun Module:Function/Arity`, by the call that
 * it makes. */
static void export_unwrap(es_atom *module, es_atom *function, es_term *arguments)
{
    es_atom inner_module, inner_function;
    es_term fun, inner;
    while (es_atom_equal(*module, erlang) && es_atom_equal(*function, apply)) {
        if (es_match(*arguments, ES_LIST(&fun, &inner)) && esi_is_box(fun.w, ESI_EXPORT) &&
            esi_small(esi_box(fun.w)[3]) == es_list_length(inner)) {
            inner_module.w = esi_box(fun.w)[1];
            inner_function.w = esi_box(fun.w)[2];
        } else if (!es_match(*arguments, ES_LIST(&inner_module, &inner_function, &inner))) {
            return;
        }
        *module = inner_module;
        *function = inner_function;
        *arguments = inner;
    }
}

/* `arguments` is [Tag, Module, Function, Arguments]. */
static void execute_and_exit(es_term arguments)
{
    es_term tag, call, result;
    es_atom module, function;
    if (!es_match(arguments, ES_LIST(&tag, &module, &function, &call)))
        es_exit(es_am_badarg);
    export_unwrap(&module, &function, &call);
    set_exit_tag(tag);
    bool is_exported = esi_export_run(module, function, call, &result);
    set_exit_tag(es_none());
    if (is_exported)
        es_exit(ES_TUPLE(tag, return_, result));
    es_exit(ES_TUPLE(tag, es_am_error, es_am_undef, UNDEFINED_AT(module, function, call)));
}

void esi_export_main(es_term what)
{
    es_atom module, function;
    es_term arguments, unused;
    if (!es_match(what, ES_TUPLE(&module, &function, &arguments)))
        es_exit(es_am_badarg);
    if (es_atom_equal(module, erpc) && es_atom_equal(function, execute_call))
        execute_and_exit(arguments);
    if (es_atom_equal(module, erpc) && es_atom_equal(function, execute_cast) &&
        !es_match(arguments, ES_LIST(&module, &function, &arguments)))
        es_exit(es_am_badarg);
    export_unwrap(&module, &function, &arguments);
    if (!esi_export_run(module, function, arguments, &unused))
        es_exit(ES_TUPLE(es_am_undef, UNDEFINED_AT(module, function, arguments)));
}
