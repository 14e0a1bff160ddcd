/* dashboard.c - answers Phoenix LiveDashboard: the functions of its module SystemInfo.
 *
 * LiveDashboard sends that module to a node that does not have it, unless the node reports that it runs a
 * dashboard itself. Texts are binaries here, and Elixir's nil is the atom nil. Where a function has two
 * arities, the first export is for version 0.8, and the second for 0.2. Source:
 * lib/phoenix/live_dashboard/system_info.ex. */
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/memory.h>
#include <engset/node.h>
#include <engset/supervisor.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/utsname.h>
#include "cluster/observer/private_items.h"
#include "cluster/observer/process_info.h"
#include "inspect/process.h"
#include "cluster/observer/tree.h"
#include "cluster/static_link.h"
#include "proc/node/status.h"
#include "term/atom.h"

ES_ATOMS(system_info, dashboard, os_mon, nil, net_kernel_, pid, name_or_initial_call, memory, reductions,
         message_queue_len, current_function, desc_, engset, name, description, version, state, started,
         infinity_);
ES_ATOMS(atoms, ports, processes, io, uptime, total_run_queue, cpu_run_queue, total, process_, atom_, binary,
         code, ets, other, system_limits, system_usage, environment, banner, elixir_version, phoenix_version,
         dashboard_version, system_architecture, map_);
ES_ATOMS(app_version, modules, reductions_diff, ancestors, master, pool, block_size, carrier_size,
         max_carrier_size);
ES_ATOMS(error_handler, garbage_collection, suspending, current_stacktrace);
ES_ATOM(is_running, "dashboard_running?");
ES_ATOM(has_tree, "tree?");
ES_ATOM(struct_key, "__struct__");
ES_ATOM(map_set, "Elixir.MapSet");

#define EXPORT(function, arity, run) ES_EXPORT(Elixir.Phoenix.LiveDashboard.SystemInfo, function, arity, run)

void esi_dashboard_is_wanted(void)
{
}

static es_term capabilities(es_term arguments)
{
    (void)arguments;
    return es_keep(ES_MAP(system_info, nil, dashboard, es_whereis(net_kernel_), os_mon, nil, is_running, true,
                          es_am_applications, ES_NIL, modules, ES_NIL, processes, ES_NIL));
}
EXPORT(capabilities_callback, 1, capabilities);
EXPORT(capabilities_callback, 0, capabilities);

/* ---- the node ---- */

static void build_usage(es_builder *b)
{
    struct esi_memory used = esi_memory_used();
    const int64_t runnable = esi_node_runnable_count();
    es_node_info node;
    es_node_info_get(&node);
    es_build(b,
             ES_MAP(atoms, (int64_t)esi_atom_count(), ports, 0, processes, node.processes, io, ES_TUPLE(0, 0),
                    uptime, esi_uptime_ms(), total_run_queue, runnable, cpu_run_queue, runnable, memory,
                    ES_MAP(total, used.total, process_, used.processes, atom_, 0, binary, 0, code, 0, ets, 0,
                           other, used.total - used.processes)));
}

static es_term usage(es_term arguments)
{
    es_builder *b = es_builder_new();
    (void)arguments;
    build_usage(b);
    return es_builder_finish(b);
}
EXPORT(usage_callback, 0, usage);

/* [{Key, Value}] of the environment; its keys are binaries. */
static void build_environment(es_builder *b, es_term keys)
{
    es_term key;
    es_bin text;
    if (!es_is_list(keys)) {
        es_build(b, nil);
        return;
    }
    es_build_list(b);
    while (es_get_cons(keys, &key, &keys)) {
        char variable[256];
        if (!es_get_bin(key, &text) || text.size >= sizeof variable)
            continue;
        memcpy(variable, text.data, text.size);
        variable[text.size] = '\0';
        const char *value = getenv(variable);
        if (value)
            es_build(b, ES_TUPLE(key, value));
        else
            es_build(b, ES_TUPLE(key, nil));
    }
    es_build_end(b);
}

/* [Keys, Application] or [Keys] */
static es_term info(es_term arguments)
{
    es_term keys;
    char text[64];
    struct utsname system = {0};
    es_node_info node;
    es_node_info_get(&node);
    if (!es_match(arguments, ES_CONS(&keys, ES_ANY)))
        es_exit(es_am_badarg);
    (void)uname(&system); /* without it the text is empty */
    snprintf(text, sizeof text, "Engset %d.%d.%d", ES_VERSION_MAJOR, ES_VERSION_MINOR, ES_VERSION_PATCH);
    es_builder *b = es_builder_new();
    es_build_map(b);
    es_build(b, system_info);
    es_build(b, ES_MAP(banner, text, elixir_version, "None", phoenix_version, "None", dashboard_version,
                       "None", app_version, "None", system_architecture, system.machine));
    es_build(b, system_limits);
    es_build(b, ES_MAP(atoms, esi_atom_limit(), ports, 0, processes, node.process_limit));
    es_build(b, system_usage);
    build_usage(b);
    es_build(b, environment);
    build_environment(b, keys);
    es_build_end(b);
    return es_builder_finish(b);
}
EXPORT(info_callback, 2, info);
EXPORT(info_callback, 1, info);

/* [Largest] -> {[Allocator], Largest}. Largest is nil, or the highest size that the page has seen. */
static es_term list_allocators(es_term arguments)
{
    const struct esi_allocator now = esi_allocator_now();
    uint64_t largest = 0;
    if (!es_match(arguments, ES_LIST(&largest)) || largest < now.size)
        largest = now.size;
    return es_keep(ES_TUPLE(
        ES_LIST(ES_MAP(name, pool, block_size, now.used, carrier_size, now.size, max_carrier_size, largest)),
        largest));
}
EXPORT(memory_allocators_callback, 1, list_allocators);

/* ---- processes ---- */

/* What a page with a table asks for. */
struct query {
    es_term search; /* a binary, or nil */
    es_atom by;
    bool is_descending;
    int64_t limit;
    es_term rest; /* of the arguments */
};

/* `arguments` is [Search, SortBy, Direction, Limit | _]. */
static struct query query_of(es_term arguments)
{
    struct query query = {.limit = INT64_MAX};
    es_term direction, limit;
    if (!es_match(arguments, ES_CONS(&query.search,
                                     ES_CONS(&query.by, ES_CONS(&direction, ES_CONS(&limit, &query.rest))))))
        es_exit(es_am_badarg);
    query.is_descending = es_is(direction, desc_);
    es_get_int64(limit, &query.limit);
    return query;
}

/* Returns true if `text` contains the search text. Case is ignored. */
static bool query_finds(const struct query *query, const char *text)
{
    es_bin search;
    if (!es_get_bin(query->search, &search))
        return true;
    for (size_t left = strlen(text); left >= search.size; left--, text++)
        if (!search.size || strncasecmp(text, (const char *)search.data, search.size) == 0)
            return true;
    return false;
}

struct row {
    const es_info *process;
    int64_t new_reductions; /* since the page asked last */
    int64_t sort_key;       /* the row with the lowest comes first */
};

/* `before` is #{Pid => Reductions}; any other term counts as an empty map. */
static struct row row_of(const es_info *process, const struct query *query, es_term before)
{
    int64_t reductions_before = 0;
    es_get_int64(es_map_get(before, es_lend(process->pid)), &reductions_before);
    const int64_t new_reductions = process->reductions - reductions_before;
    const int64_t value = es_atom_equal(query->by, memory)            ? process->memory_bytes
                          : es_atom_equal(query->by, reductions)      ? process->reductions
                          : es_atom_equal(query->by, reductions_diff) ? new_reductions
                                                                      : process->messages;
    return (struct row){process, new_reductions, query->is_descending ? -value : value};
}

static int compare_rows(const void *a, const void *b)
{
    const int64_t x = ((const struct row *)a)->sort_key, y = ((const struct row *)b)->sort_key;
    return (x > y) - (x < y);
}

static void build_row(es_builder *b, const struct row *row, bool has_difference)
{
    char text[128];
    esi_name_process(row->process, text, sizeof text);
    es_build_list(b);
    es_build(b, ES_TUPLE(pid, row->process->pid));
    es_build(b, ES_TUPLE(name_or_initial_call, text));
    es_build(b, ES_TUPLE(memory, row->process->memory_bytes));
    es_build(b, ES_TUPLE(reductions, row->process->reductions));
    if (has_difference)
        es_build(b, ES_TUPLE(reductions_diff, row->new_reductions));
    es_build(b, ES_TUPLE(message_queue_len, row->process->messages));
    es_build_tuple(b);
    es_build(b, current_function);
    esi_build_function(b, row->process->function);
    es_build_end(b);
    es_build_end(b);
}

/* Returns true if the name or the pid contains the search text. */
static bool is_wanted(const es_info *process, const struct query *query)
{
    char text[128];
    es_print(text, sizeof text, es_lend(process->pid));
    if (query_finds(query, text))
        return true;
    esi_name_process(process, text, sizeof text);
    return query_finds(query, text);
}

static void build_reductions(es_builder *b, const struct row *rows, size_t count)
{
    es_build_map(b);
    for (size_t i = 0; i < count; i++) {
        es_build(b, rows[i].process->pid);
        es_build(b, rows[i].process->reductions);
    }
    es_build_end(b);
}

/* [Search, SortBy, Direction, Limit, Reductions] -> {[Process], Count, Reductions}, or both without the last.
 * The page hands back the map of its last call, or nil. */
static es_term list_processes(es_term arguments)
{
    const struct query query = query_of(arguments);
    es_term before = es_nil();
    const bool has_difference = es_match(query.rest, ES_LIST(&before));
    size_t all_count, count = 0;
    es_info *all = esi_all_processes(&all_count);
    struct row *rows = es_alloc(all_count * sizeof *rows);
    for (size_t i = 0; i < all_count; i++)
        if (is_wanted(&all[i], &query))
            rows[count++] = row_of(&all[i], &query, before);
    qsort(rows, count, sizeof *rows, compare_rows);
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build_list(b);
    for (size_t i = 0; i < count && (int64_t)i < query.limit; i++)
        build_row(b, &rows[i], has_difference);
    es_build_end(b);
    es_build(b, count);
    if (has_difference)
        build_reductions(b, rows, count);
    es_build_end(b);
    es_free(rows);
    es_free(all);
    return es_builder_finish(b);
}
EXPORT(processes_callback, 5, list_processes);
EXPORT(processes_callback, 4, list_processes);

/* The items that the window of a process shows. */
static es_term default_keys(void)
{
    return es_keep(ES_LIST(es_am_initial_call, es_am_registered_name, current_function, es_am_status,
                           message_queue_len, es_am_links, es_am_monitors, es_am_monitored_by,
                           es_am_trap_exit, error_handler, es_am_priority, es_am_group_leader,
                           es_am_total_heap_size, es_am_heap_size, es_am_stack_size, reductions,
                           garbage_collection, suspending, current_stacktrace, ancestors));
}

/* [Pid] or [Pid, Keys] -> {ok, [{Key, Value}]} | error */
static es_term process_details(es_term arguments)
{
    es_pid process;
    es_term keys, key;
    es_info found;
    es_atom atom;
    if (es_match(arguments, ES_LIST(&process)))
        keys = default_keys();
    else if (!es_match(arguments, ES_LIST(&process, &keys)))
        es_exit(es_am_badarg);
    if (!esi_inspect_info(process, &found))
        return es_from_atom(es_am_error);
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build(b, es_am_ok);
    es_build_list(b);
    while (es_get_cons(keys, &key, &keys)) {
        if (!es_get_atom(key, &atom))
            es_exit(es_am_badarg);
        es_build_tuple(b);
        es_build(b, atom);
        if (!(esi_build_private_item(b, &found, atom) || esi_build_item(b, &found, atom)))
            es_build(b, ES_NIL);
        es_build_end(b);
    }
    es_build_end(b);
    es_build_end(b);
    return es_builder_finish(b);
}
EXPORT(process_info_callback, 1, process_details);
EXPORT(process_info_callback, 2, process_details);

/* ---- applications ---- */

static es_term started_set(es_term arguments)
{
    (void)arguments;
    return es_keep(ES_MAP(struct_key, map_set, map_, ES_MAP(engset, ES_NIL), version, 2));
}
EXPORT(started_apps_set, 0, started_set);

static int compare_applications(const void *a, const void *b)
{
    return strcmp(es_atom_text(((const struct esi_running_application *)a)->name),
                  es_atom_text(((const struct esi_running_application *)b)->name));
}

/* [Search, SortBy, Direction, Limit] -> {[Application], Count}. All are started, so they are sorted by
 * name. */
static es_term list_applications(es_term arguments)
{
    const struct query query = query_of(arguments);
    struct esi_running_application all[ESI_APPLICATIONS_MAX];
    const size_t all_count = esi_running_applications(all);
    int64_t count = 0;
    qsort(all, all_count, sizeof *all, compare_applications);
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build_list(b);
    for (size_t i = 0; i < all_count; i++) {
        const es_atom application = all[query.is_descending ? all_count - 1 - i : i].name;
        const char *text = es_atom_equal(application, engset) ? "all processes" : "";
        if (!query_finds(&query, es_atom_text(application)))
            continue;
        count++;
        if (count <= query.limit)
            es_build(b, ES_LIST(ES_TUPLE(name, application), ES_TUPLE(description, text),
                                ES_TUPLE(version, "1"), ES_TUPLE(state, started), ES_TUPLE(has_tree, true)));
    }
    es_build_end(b);
    es_build(b, count);
    es_build_end(b);
    return es_builder_finish(b);
}
EXPORT(applications_info_callback, 4, list_applications);

/* Begins {{Type, Pid, Name}, [Child]}, up to the first child. */
static void build_branch(es_builder *b, const struct esi_tree_node *node)
{
    const es_info *process = node->info;
    const es_atom type = !node->parent                          ? master
                         : esi_seems_a_supervisor(process->pid) ? es_am_supervisor
                                                                : es_am_worker;
    es_build_tuple(b);
    es_build(b, ES_TUPLE(type, process->pid, process->name.w ? ES_T(process->name) : ES_NIL));
    es_build_list(b);
}

/* [Application] -> Tree | error */
static es_term application_tree(es_term arguments)
{
    es_atom application;
    struct esi_tree tree;
    if (!es_match(arguments, ES_LIST(&application)))
        es_exit(es_am_badarg);
    esi_tree_init(&tree, application);
    es_builder *b = es_builder_new();
    if (!tree.root)
        es_build(b, es_am_error);
    for (const struct esi_tree_node *node = tree.root, *next; node; node = next) {
        build_branch(b, node);
        for (next = node->first_child; !next && node; node = node->parent) {
            es_build_end(b);
            es_build_end(b);
            next = node->next_sibling;
        }
    }
    esi_tree_fini(&tree);
    return es_builder_finish(b);
}
EXPORT(app_tree_callback, 1, application_tree);

/* [Pid] */
static es_term children_of(es_term arguments)
{
    es_pid supervisor;
    es_term children = es_none();
    if (!es_match(arguments, ES_LIST(&supervisor)) || es_which_children(supervisor, &children) != ES_OK)
        return es_nil();
    return children;
}
EXPORT(supervisor_children, 1, children_of);

/* ---- what this node does not have ---- */

static es_term empty(es_term arguments)
{
    (void)arguments;
    return es_keep(ES_TUPLE(ES_NIL, 0));
}
EXPORT(ets_callback, 4, empty);
EXPORT(sockets_callback, 4, empty);
EXPORT(ports_callback, 4, empty);

static es_term is_unknown(es_term arguments)
{
    (void)arguments;
    return es_from_atom(es_am_error);
}
EXPORT(ets_info_callback, 1, is_unknown);
EXPORT(socket_info_callback, 1, is_unknown);
EXPORT(socket_info_callback, 2, is_unknown);
EXPORT(port_info_callback, 1, is_unknown);
EXPORT(port_info_callback, 2, is_unknown);
