/* contract/compiler/c_names.c - finds collisions between the generated names of C and Erlang.
 *
 * They are composed: state Ready_close and the function that closes state Ready are both
 * tcp_server_Ready_close. */
#include <assert.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include "contract/compiler/c_names.h"
#include "contract/compiler/emit/c_text.h"

struct c_name {
    const char *name;
    const struct esi_word *where;
    unsigned order;
};

struct c_names {
    struct esi_arena *arena;
    struct c_name *names;
    unsigned count;
};

static void __attribute__((format(printf, 3, 4)))
names_add(struct c_names *all, const struct esi_word *where, const char *format, ...)
{
    char name[5 * ESI_NAME_BYTES];
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(name, sizeof name, format, arguments);
    va_end(arguments);
    assert((size_t)length < sizeof name);
    struct c_name *added = ESI_ADD(all->arena, all->names, all->count);
    *added = (struct c_name){esi_arena_strndup(all->arena, name, (size_t)length), where, all->count};
}

static void names_of_state(struct c_names *all, const struct esi_contract *contract, int side,
                           unsigned number)
{
    static const char *const sides[] = {"client", "server"};
    static const char *const parts[] = {"",          "_close",      "_RECV",        "_RECV_WAIT",
                                        "_dispatch", "_on_TIMEOUT", "_on_PEER_GONE"};
    const struct esi_side_state *view = &contract->sides[side][number];
    const struct esi_word *name = &contract->states[number]->name;
    for (unsigned i = 0; i < sizeof parts / sizeof parts[0]; i++)
        names_add(all, name, "%s_%s_%s%s", contract->name.text, sides[side], name->text, parts[i]);
    if (view->fits_base) {
        names_add(all, name, "%s_as_%s", esi_c_state(contract, side, number).text, contract->base->name.text);
        names_add(all, name, "%s_from_%s", esi_c_state(contract, side, number).text,
                  contract->base->name.text);
    }
    if (esi_may_wait_to_send(contract, side, number))
        names_add(all, name, "%s_is_peer_gone", esi_c_state(contract, side, number).text);
    if (contract->states[number]->is_start)
        names_add(all, name, "%s_new_%s", contract->name.text, name->text);
    for (unsigned i = 0; i < view->step_count; i++)
        names_add(all, name, "%s_%s_%s_%s_%s", contract->name.text, sides[side], name->text,
                  view->steps[i].is_sent ? "send" : "on",
                  contract->messages[view->steps[i].message]->name.text);
    for (unsigned i = 0; i < view->step_count; i++)
        if (view->steps[i].is_sent)
            names_add(all, name, "%s_%s_%s_%s_%s", contract->name.text, sides[side], name->text,
                      contract->messages[view->steps[i].message]->is_optional ? "knows" : "SEND",
                      contract->messages[view->steps[i].message]->name.text);
}

static void names_of_interface(struct c_names *all, const struct esi_contract *interface)
{
    static const char *const parts[] = {"request", "CALL", "CAST"};
    const char *name = interface->name.text;
    for (unsigned i = 0; i < sizeof parts / sizeof parts[0]; i++)
        names_add(all, &interface->name, "%s_%s", name, parts[i]);
    for (unsigned i = 0; i < interface->message_count; i++) {
        const struct esi_message *request = interface->messages[i];
        names_add(all, &request->name, "%s_%s", name, request->name.text);
        names_add(all, &request->name, "%s:%s", name, esi_term_name(request->name.text).text);
        if (request->is_call) {
            names_add(all, &request->name, "%s_%s_reply", name, request->name.text);
            names_add(all, &request->name, "%s_%s_reply_to", name, request->name.text);
        }
    }
}

static void names_of_contract(struct c_names *all, const struct esi_contract *contract)
{
    static const char *const parts[] = {"new", "connect", "accept", "is_requested", "to_client", "to_server"};
    for (unsigned i = 0; i < sizeof parts / sizeof parts[0]; i++)
        names_add(all, &contract->name, "%s_%s", contract->name.text, parts[i]);
    for (unsigned i = 0; i < contract->message_count; i++) {
        const struct esi_word *name = &contract->messages[i]->name;
        names_add(all, name, "%s_%s", contract->name.text, name->text);
        names_add(all, name, "%s:%s", contract->name.text, esi_term_name(name->text).text);
    }
    for (unsigned i = 0; i < contract->state_count; i++) {
        names_of_state(all, contract, ESI_SIDE_CLIENT, i);
        names_of_state(all, contract, ESI_SIDE_SERVER, i);
    }
}

static void names_of_file(struct c_names *all, const struct esi_file *file)
{
    for (unsigned i = 0; i < file->enum_count; i++) {
        const struct esi_enum *e = file->enums[i];
        names_add(all, &e->name, "%s_%s", e->prefix, e->name.text);
        for (unsigned j = 0; j < e->value_count; j++) {
            names_add(all, &e->values[j], "%s_%s_%s", e->prefix, e->name.text, e->values[j].text);
            names_add(all, &e->values[j], "%s_%s:%s", e->prefix, e->name.text,
                      esi_term_name(e->values[j].text).text);
        }
    }
    for (unsigned i = 0; i < file->bounded_count; i++)
        names_add(all, &file->bounded[i]->name, "%s", file->bounded[i]->c_name);
    for (unsigned i = 0; i < file->record_count; i++)
        names_add(all, &file->records[i]->name, "%s_%s", file->records[i]->prefix,
                  file->records[i]->name.text);
    for (unsigned i = 0; i < file->contract_count; i++)
        if (file->contracts[i]->is_interface)
            names_of_interface(all, file->contracts[i]);
        else
            names_of_contract(all, file->contracts[i]);
}

/* Functions of the headers that engset.h includes, whose names have the form INTERFACE_REQUEST. */
static const char *const system_names[] = {
    "clock_getres",   "clock_gettime", "clock_settime", "clock_nanosleep", "sched_yield",
    "timer_create",   "timer_delete",  "timer_gettime", "timer_settime",   "timer_getoverrun",
    "pthread_create", "pthread_exit",  "pthread_join",  "pthread_detach",  "pthread_cancel",
    "pthread_self",   "pthread_equal", "pthread_once",  "pthread_kill",    "pthread_yield"};
static const struct esi_word system_word = {.text = "system"};

static int compare_names(const void *a, const void *b)
{
    const struct c_name *left = a, *right = b;
    int order = strcmp(left->name, right->name);
    return order ? order : (left->order > right->order) - (left->order < right->order);
}

void esi_check_c_names(const struct esi_file *file, struct esi_arena *arena, struct esi_diagnostics *report)
{
    struct c_names all = {.arena = arena};
    for (unsigned i = 0; i < sizeof system_names / sizeof system_names[0]; i++)
        names_add(&all, &system_word, "%s", system_names[i]);
    for (unsigned i = 0; i < file->import_count; i++)
        names_of_file(&all, file->imports[i].file);
    names_of_file(&all, file);
    qsort(all.names, all.count, sizeof all.names[0], compare_names);
    for (unsigned i = 1; i < all.count; i++) {
        const struct c_name *first = &all.names[i - 1], *second = &all.names[i];
        if (strcmp(first->name, second->name) == 0 && first->where != second->where &&
            second->where->source == &file->source) {
            if (first->where == &system_word)
                esi_diagnose(report, second->where,
                             "'%s' would be '%s' in C, a function of the system: rename it",
                             second->where->text, second->name);
            else
                esi_diagnose(report, second->where,
                             "'%s' and '%s' would both be '%s' in %s: rename one of them",
                             second->where->text, first->where->text, second->name,
                             strchr(second->name, ':') ? "Erlang" : "C");
            return; /* the same two names collide in many places */
        }
    }
}
