/* builtin.c - functions of Erlang's own modules that other nodes call. */
#include <engset/build.h>
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/node.h>
#include <engset/process.h>
#include <engset/spawn.h>
#include <stdio.h>
#include <unistd.h>
#include "cluster/conn/connection_table.h"
#include "cluster/node/identity.h"
#include "cluster/observer/private_items.h"
#include "cluster/observer/process_info.h"
#include "inspect/process.h"
#include "cluster/observer/tree.h"
#include "cluster/rpc/export.h"
#include "cluster/security/atom_quota.h"
#include "cluster/static_link.h"
#include "proc/process/process.h"
#include "term/atom.h"
#include "term/compare.h"

ES_ATOMS(registered_name, initial_call, status, message_queue_len, links, trap_exit, group_leader,
         reductions_, memory_, nofile, total, otp_release, process_count, process_limit, atom_count,
         schedulers, version_, engset, this_, known, preloaded, not_refused, admit_node);
ES_ATOMS(current_function, dictionary, error_handler, priority_, total_heap_size, heap_size, stack_size,
         garbage_collection, suspending, wordsize, atom_limit, schedulers_online, proc_lib, init_p);
ES_ATOM(process_label, "$process_label");

void esi_builtin_is_wanted(void)
{
}

static es_term first_of(es_term list)
{
    es_term head = es_none(), tail;
    es_get_cons(list, &head, &tail);
    return head;
}

static es_term node_name(es_term arguments)
{
    (void)arguments;
    return es_from_atom(es_node_name());
}
ES_EXPORT(erlang, node, 0, node_name);

/* Adds the nodes that `list` writes. */
static void build_listed(es_builder *b, size_t (*list)(es_atom *out, size_t capacity))
{
    size_t capacity = list(NULL, 0) + 16;
    es_atom *nodes = es_alloc(capacity * sizeof *nodes);
    size_t count = list(nodes, capacity);
    for (size_t i = 0; i < count && i < capacity; i++)
        es_build(b, nodes[i]);
    es_free(nodes);
}

enum { THIS = 1, VISIBLE = 2, HIDDEN = 4 };

static unsigned nodes_of_kind(es_term kind)
{
    if (es_is(kind, this_))
        return THIS;
    if (es_is(kind, es_am_visible))
        return VISIBLE;
    if (es_is(kind, es_am_hidden))
        return HIDDEN;
    if (es_is(kind, es_am_connected))
        return VISIBLE | HIDDEN;
    if (!es_is(kind, known))
        es_exit(es_am_badarg);
    return THIS | VISIBLE | HIDDEN;
}

/* [], [Kind] or [[Kind]] */
static es_term connected_nodes(es_term arguments)
{
    es_term argument = first_of(arguments);
    unsigned kinds = es_is_none(argument)           ? VISIBLE
                     : es_list_length(argument) < 0 ? nodes_of_kind(argument)
                                                    : 0;
    for (es_term kind; es_get_cons(argument, &kind, &argument);)
        kinds |= nodes_of_kind(kind);
    es_builder *b = es_builder_new();
    es_build_list(b);
    if (kinds & THIS)
        es_build(b, es_node_name());
    if (kinds & VISIBLE)
        build_listed(b, es_nodes);
    if (kinds & HIDDEN)
        build_listed(b, es_hidden_nodes);
    es_build_end(b);
    return es_builder_finish(b);
}
ES_EXPORT(erlang, nodes, 0, connected_nodes);
ES_EXPORT(erlang, nodes, 1, connected_nodes);

static es_term pid_of_name(es_term arguments)
{
    es_atom name;
    if (!es_get_atom(first_of(arguments), &name))
        es_exit(es_am_badarg);
    es_pid pid = es_whereis(name);
    return es_pid_is_none(pid) ? es_from_atom(es_am_undefined) : es_keep(pid);
}
ES_EXPORT(erlang, whereis, 1, pid_of_name);

static es_term is_alive(es_term arguments)
{
    es_pid pid;
    if (!es_get_pid(first_of(arguments), &pid))
        es_exit(es_am_badarg);
    if (pid.node && !esi_node_is_here(esi_atom_of_index(pid.node)))
        es_exit(es_am_badarg); /* Erlang's reason, and no crash report for a peer's mistake */
    return es_from_atom(es_is_alive(pid) ? es_am_true : es_am_false);
}
ES_EXPORT(erlang, is_process_alive, 1, is_alive);

/* ---- process_info ---- */

/* Adds {Key, Value}. Exits with `badarg` if the key is unknown. */
static void build_pair(es_builder *b, const es_info *info, es_term key)
{
    es_atom atom;
    es_build_tuple(b);
    es_build(b, key);
    if (es_match(key, ES_TUPLE(dictionary, process_label)) && info->label[0])
        es_build(b, info->label);
    else if (es_match(key, ES_TUPLE(dictionary, ES_ANY)))
        es_build(b, es_am_undefined);
    else if (!es_get_atom(key, &atom) ||
             !(esi_build_private_item(b, info, atom) || esi_build_item(b, info, atom)))
        es_exit(es_am_badarg);
    es_build_end(b);
}

/* [Pid], [Pid, Key] or [Pid, [Key]] */
static es_term info_of_process(es_term arguments)
{
    const es_atom default_keys[] = {registered_name,   current_function,
                                    initial_call,      status,
                                    message_queue_len, links,
                                    dictionary,        trap_exit,
                                    error_handler,     priority_,
                                    group_leader,      total_heap_size,
                                    heap_size,         stack_size,
                                    reductions_,       garbage_collection,
                                    suspending,        memory_};
    es_pid pid;
    es_info info;
    es_term rest, key = es_none();
    if (!es_match(arguments, ES_CONS(&pid, &rest)))
        es_exit(es_am_badarg);
    if (!esi_inspect_info(pid, &info))
        return es_from_atom(es_am_undefined);
    es_get_cons(rest, &key, &rest);
    if (es_is(key, registered_name) && !info.name.w)
        return es_nil();
    es_builder *b = es_builder_new();
    if (es_is_atom(key) || es_is_tuple(key)) {
        build_pair(b, &info, key);
        return es_builder_finish(b);
    }
    if (!es_is_none(key) && es_list_length(key) < 0)
        es_exit(es_am_badarg);
    es_build_list(b);
    for (size_t i = info.name.w ? 0 : 1; i < sizeof default_keys / sizeof *default_keys && es_is_none(key);
         i++)
        build_pair(b, &info, es_from_atom(default_keys[i]));
    for (es_term one, more = key; es_get_cons(more, &one, &more);)
        build_pair(b, &info, one);
    es_build_end(b);
    return es_builder_finish(b);
}
ES_EXPORT(erlang, process_info, 1, info_of_process);
ES_EXPORT(erlang, process_info, 2, info_of_process);

/* ---- processes ---- */

static es_term spawn_here(es_term arguments)
{
    es_atom module, function;
    es_term more;
    if (!es_match(arguments, ES_LIST(&module, &function, &more)))
        es_exit(es_am_badarg);
    es_pid pid = esi_spawn_unmarked(NULL, esi_export_main, ES_TUPLE(module, function, more));
    if (es_pid_is_none(pid))
        es_exit(es_am_system_limit);
    return es_keep(pid);
}
ES_EXPORT(erlang, spawn, 3, spawn_here);

static es_term all_processes(es_term arguments)
{
    (void)arguments;
    int64_t capacity = es_processes(NULL, 0) + 1024;
    es_pid *pids = es_alloc((size_t)capacity * sizeof *pids);
    int64_t count = es_processes(pids, capacity);
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (int64_t i = 0; i < count && i < capacity; i++)
        es_build(b, pids[i]);
    es_build_end(b);
    es_free(pids);
    return es_builder_finish(b);
}
ES_EXPORT(erlang, processes, 0, all_processes);

static es_term all_names(es_term arguments)
{
    (void)arguments;
    int64_t capacity = es_registered(NULL, 0) + 64;
    es_atom *names = es_alloc((size_t)capacity * sizeof *names);
    int64_t count = es_registered(names, capacity);
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (int64_t i = 0; i < count && i < capacity; i++)
        es_build(b, names[i]);
    es_build_end(b);
    es_free(names);
    return es_builder_finish(b);
}
ES_EXPORT(erlang, registered, 0, all_names);

/* There is no garbage: the memory of a process is freed at once. */
static es_term collect_garbage(es_term arguments)
{
    (void)arguments;
    return es_from_atom(es_am_true);
}
ES_EXPORT(erlang, garbage_collect, 0, collect_garbage);
ES_EXPORT(erlang, garbage_collect, 1, collect_garbage);

/* ---- the node ---- */

static es_term memory_used(es_term arguments)
{
    es_builder *b = es_builder_new();
    es_term key = first_of(arguments), item;
    esi_build_memory(b);
    es_term all = es_builder_finish(b), value = es_none();
    if (es_is_none(key))
        return all;
    for (es_term rest = all; es_get_cons(rest, &item, &rest);)
        if (es_equal(es_tuple_get(item, 0), key))
            value = es_tuple_get(item, 1);
    if (es_is_none(value))
        es_exit(es_am_badarg);
    return value;
}
ES_EXPORT(erlang, memory, 0, memory_used);
ES_EXPORT(erlang, memory, 1, memory_used);

static es_term system_info(es_term arguments)
{
    es_node_info node;
    es_builder *b = es_builder_new();
    es_term key = first_of(arguments);
    char version[32];
    es_node_info_get(&node);
    snprintf(version, sizeof version, "%d.%d.%d", ES_VERSION_MAJOR, ES_VERSION_MINOR, ES_VERSION_PATCH);
    if (es_is(key, otp_release))
        esi_build_string(b, "Engset");
    else if (es_is(key, version_))
        esi_build_string(b, version);
    else if (es_is(key, process_count))
        es_build(b, node.processes);
    else if (es_is(key, process_limit))
        es_build(b, node.process_limit);
    else if (es_is(key, atom_limit))
        es_build(b, esi_atom_limit());
    else if (es_is(key, schedulers) || es_is(key, schedulers_online))
        es_build(b, node.schedulers);
    else if (es_is(key, wordsize))
        es_build(b, sizeof(es_term));
    else if (es_is(key, atom_count))
        es_build(b, (int64_t)esi_atom_count());
    else
        es_exit(es_am_badarg);
    return es_builder_finish(b);
}
ES_EXPORT(erlang, system_info, 1, system_info);

static es_term tick_seconds(es_term arguments)
{
    (void)arguments;
    return es_keep((esi_tick_ms() + 999) / 1000);
}
ES_EXPORT(net_kernel, get_net_ticktime, 0, tick_seconds);

/* [Node], as an atom or as a binary, which creates no atom. Refuses a connected node, which could be the
 * caller itself. */
static es_term admit_refused(es_term arguments)
{
    es_atom node = {0};
    es_bin text;
    if (es_get_bin(first_of(arguments), &text))
        (void)!es_atom_find((const char *)text.data, text.size, &node);
    else if (!es_get_atom(first_of(arguments), &node))
        es_exit(es_am_badarg);
    if (!node.w || !esi_atom_quota_is_spent(node))
        return es_keep(ES_TUPLE(es_am_error, not_refused));
    if (esi_conn_table_is_up(node))
        return es_keep(ES_TUPLE(es_am_error, es_am_connected));
    es_admit_node(node);
    es_log(ES_LOG_NOTICE, "%s is admitted again, at the request of another node", es_atom_text(node));
    return es_from_atom(es_am_ok);
}
ES_EXPORT(engset, admit_node, 1, admit_refused);

/* ---- modules: those of which this program exports a function ---- */

static es_term ensure_loaded(es_term arguments)
{
    es_atom module;
    if (!es_get_atom(first_of(arguments), &module))
        es_exit(es_am_badarg);
    return esi_export_exists(module, (es_atom){0}, 0) ? es_keep(ES_TUPLE(es_am_module, module))
                                                      : es_keep(ES_TUPLE(es_am_error, nofile));
}
ES_EXPORT(code, ensure_loaded, 1, ensure_loaded);

static es_term is_loaded(es_term arguments)
{
    es_atom module;
    if (!es_get_atom(first_of(arguments), &module))
        es_exit(es_am_badarg);
    return esi_export_exists(module, (es_atom){0}, 0) ? es_keep(ES_TUPLE(es_am_file, preloaded))
                                                      : es_from_atom(es_am_false);
}
ES_EXPORT(code, is_loaded, 1, is_loaded);

static es_term function_exported(es_term arguments)
{
    es_atom module, function;
    int64_t arity;
    if (!es_match(arguments, ES_LIST(&module, &function, &arity)))
        es_exit(es_am_badarg);
    return es_from_atom(esi_export_exists(module, function, arity) ? es_am_true : es_am_false);
}
ES_EXPORT(erlang, function_exported, 3, function_exported);

static es_term applications(es_term arguments)
{
    struct esi_running_application all[ESI_APPLICATIONS_MAX];
    const size_t count = esi_running_applications(all);
    es_builder *b = es_builder_new();
    (void)arguments;
    es_build_list(b);
    for (size_t i = 0; i < count; i++) {
        es_build_tuple(b);
        es_build(b, all[i].name);
        esi_build_string(b, es_atom_equal(all[i].name, engset) ? "all processes" : "");
        esi_build_string(b, "1");
        es_build_end(b);
    }
    es_build_end(b);
    return es_builder_finish(b);
}
ES_EXPORT(application, which_applications, 0, applications);
ES_EXPORT(application, which_applications, 1, applications);

/* [Pid]: returns the function of a behaviour's process. For any other process it returns what OTP does for
 * one that proc_lib has not started. observer then sends no system message, which the process would never
 * receive. */
static es_term translate_initial_call(es_term arguments)
{
    es_pid pid;
    es_info info;
    if (!es_get_pid(first_of(arguments), &pid) || !es_process_info(pid, &info))
        es_exit(es_am_badarg);
    if (!esi_seems_a_behaviour(pid))
        return es_keep(ES_TUPLE(proc_lib, init_p, 5));
    es_builder *b = es_builder_new();
    esi_build_function(b, info.function);
    return es_builder_finish(b);
}
ES_EXPORT(proc_lib, translate_initial_call, 1, translate_initial_call);

static es_term label_of(es_term arguments)
{
    es_pid pid;
    es_info info;
    if (!es_get_pid(first_of(arguments), &pid))
        es_exit(es_am_badarg);
    return es_process_info(pid, &info) && info.label[0] ? es_keep(info.label) : es_from_atom(es_am_undefined);
}
ES_EXPORT(proc_lib, get_label, 1, label_of);

static es_term os_pid(es_term arguments)
{
    es_builder *b = es_builder_new();
    char text[16];
    (void)arguments;
    snprintf(text, sizeof text, "%d", (int)getpid());
    esi_build_string(b, text);
    return es_builder_finish(b);
}
ES_EXPORT(os, getpid, 0, os_pid);
