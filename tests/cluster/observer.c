/* observer.c - proves each value that Erlang's shell, observer, etop and LiveDashboard get of a node. */
#include "signal_capture.h"
#include "cluster/rpc/export.h"
#include "cluster/observer/process_info.h"

ES_ATOMS(engset, named, waiting, nil, total, processes, shop, delivery, app, app_ctrl);
static const char dashboard[] = "Elixir.Phoenix.LiveDashboard.SystemInfo";

static es_term result_of(const char *module, const char *function, es_literal arguments)
{
    es_term result = es_none();
    EXPECT(esi_export_run(atom_of(module), atom_of(function), es_keep(arguments), &result));
    return result;
}

static es_term string_of(const char *text)
{
    es_builder *b = es_builder_new();
    es_build_list(b);
    while (*text)
        es_build(b, (int)*text++);
    es_build_end(b);
    return es_builder_finish(b);
}

/* Of a map, or of a list of {Key, Value}. */
static es_term value_in(es_term all, const char *key)
{
    for (es_term item, rest = all; es_get_cons(rest, &item, &rest);)
        if (es_is(es_tuple_get(item, 0), atom_of(key)))
            return es_tuple_get(item, 1);
    return es_map_get(all, es_from_atom(atom_of(key)));
}

static int64_t number_in(es_term all, const char *key)
{
    int64_t number = -1;
    EXPECT(es_get_int64(value_in(all, key), &number));
    return number;
}

/* Returns the first element of `list` that matches; none: there is none. */
static es_term first_like(es_term list, es_literal pattern)
{
    for (es_term item; es_get_cons(list, &item, &list);)
        if (es_match(item, pattern))
            return item;
    return es_none();
}

#define has(list, pattern) (!es_is_none(first_like((list), ES_T(pattern))))

/* A process with a name, three messages, and numbers that all differ. */
static es_info example(void)
{
    es_info info = {0};
    const es_pid pid = es_spawn_opt(ES_WITH(.name = "named"), waits);
    for (int i = 0; i < 3; i++)
        es_send(pid, hello);
    settle();
    EXPECT(es_process_info(pid, &info) && info.messages == 3);
    return info;
}

/* ---- processes ---- */

static es_term item_of(const es_info *info, const char *key)
{
    es_builder *b = es_builder_new();
    if (!EXPECT(esi_build_item(b, info, atom_of(key))))
        es_build(b, never_sent);
    return es_builder_finish(b);
}

SHORT_STORY(each_item_of_a_process_is_its_own_field)
{
    static const char *const empty[] = {
        "links",      "monitors",           "monitored_by", "dictionary",         "messages",
        "suspending", "garbage_collection", "binary",       "current_stacktrace", "registered_name"};
    static const struct {
        const char *key;
        int value;
    } numbers[] = {{"message_queue_len", 3}, {"reductions", 5},  {"memory", 800},
                   {"total_heap_size", 100}, {"heap_size", 100}, {"stack_size", 0}};
    const es_info info = {.pid = {.id = 1},
                          .parent = {.id = 2},
                          .group_leader = {.id = 3},
                          .label = "a label",
                          .traps_exit = true,
                          .messages = 3,
                          .reductions = 5,
                          .memory_bytes = 800};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        EXPECT(is_like(item_of(&info, numbers[i].key), ES_T(numbers[i].value)));
    for (size_t i = 0; i < sizeof empty / sizeof *empty; i++)
        EXPECT(es_is_nil(item_of(&info, empty[i])));
    EXPECT(is_like(item_of(&info, "parent"), ES_T(info.parent)));
    EXPECT(es_is(item_of(&(es_info){0}, "parent"), es_am_undefined));
    EXPECT(is_like(item_of(&info, "group_leader"), ES_T(info.group_leader)));
    EXPECT(is_like(item_of(&info, "label"), ES_T("a label")) &&
           es_is(item_of(&info, "trap_exit"), es_am_true));
    EXPECT(es_is(item_of(&info, "priority"), es_am_normal) &&
           es_is(item_of(&info, "error_handler"), es_am_undefined));
}

SHORT_STORY(each_state_has_the_status_that_erlang_knows)
{
    static const char *const states[] = {
        [ES_STATE_RUNNING] = "running",     [ES_STATE_RUNNABLE] = "runnable",  [ES_STATE_WAITING] = "waiting",
        [ES_STATE_SUSPENDED] = "suspended", [ES_STATE_HIBERNATED] = "waiting", [ES_STATE_EXITING] = "exiting",
        [ES_STATE_STRANDED] = "exiting"};
    for (int i = ES_STATE_RUNNING; i <= ES_STATE_STRANDED; i++)
        EXPECT(es_is(item_of(&(es_info){.state = (es_state)i}, "status"), atom_of(states[i])));
}

SHORT_STORY(the_shell_gets_the_usual_items_of_a_process)
{
    const es_info info = example();
    const es_term all = result_of("erlang", "process_info", ES_LIST(info.pid));
    EXPECT(es_list_length(all) == 18 && number_in(all, "memory") == info.memory_bytes);
    EXPECT(number_in(all, "reductions") == info.reductions && es_is(value_in(all, "status"), waiting));
    EXPECT(es_is_nil(result_of("erlang", "process_info", ES_LIST(info.pid, ES_NIL))));
    EXPECT(es_is(result_of("erlang", "is_process_alive", ES_LIST(dead_pid())), es_am_false));
    EXPECT(es_is(result_of("erlang", "whereis", ES_LIST(hello)), es_am_undefined));
    EXPECT(es_is(result_of("erlang", "garbage_collect", ES_LIST(info.pid)), es_am_true));
    EXPECT(es_list_length(result_of("erlang", "registered", ES_T(ES_NIL))) == es_registered(NULL, 0));
}

SHORT_STORY(observer_gets_the_label_of_a_process)
{
    EXPECT(es_is(result_of("proc_lib", "get_label", ES_LIST(es_self())), es_am_undefined));
    es_label("a label");
    EXPECT(is_like(result_of("proc_lib", "get_label", ES_LIST(es_self())), ES_T("a label")));
    const es_literal key = ES_TUPLE(atom_of("dictionary"), atom_of("$process_label"));
    EXPECT(is_like(result_of("erlang", "process_info", ES_LIST(es_self(), key)), ES_TUPLE(key, "a label")));
    EXPECT(es_is(result_of("proc_lib", "get_label", ES_LIST(dead_pid())), es_am_undefined));
}

static int64_t all_reductions(void)
{
    size_t count;
    int64_t sum = 0;
    es_info *all = esi_all_processes(&count);
    for (size_t i = 0; i < count; i++)
        sum += all[i].reductions;
    es_free(all);
    return sum;
}

SHORT_STORY(the_reductions_of_the_node_are_those_of_its_processes)
{
    int64_t sum = 0;
    example();
    const int64_t before = all_reductions();
    EXPECT(is_like(result_of("erlang", "statistics", ES_LIST(es_am_reductions)), ES_TUPLE(&sum, ES_ANY)));
    EXPECT(before > 0 && sum >= before && sum <= all_reductions());
}

SHORT_STORY(a_wrong_argument_is_badarg)
{
    static const char *const calls[][2] = {{"erlang", "whereis"},
                                           {"erlang", "is_process_alive"},
                                           {"erlang", "process_info"},
                                           {"erlang", "memory"},
                                           {"erlang", "system_info"},
                                           {"code", "ensure_loaded"},
                                           {"proc_lib", "translate_initial_call"},
                                           {"proc_lib", "get_label"},
                                           {"observer_backend", "procs_info"}};
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        es_ref ref;
        es_spawn_monitor(&ref, esi_export_main,
                         ES_TUPLE(atom_of(calls[i][0]), atom_of(calls[i][1]), ES_LIST(1)));
        EXPECT(got_down(ref, ES_ANY, es_am_badarg));
    }
}

SHORT_STORY(a_function_is_exported_with_its_module_name_and_arity)
{
    const es_atom module = atom_of("erlang"), function = atom_of("whereis");
    EXPECT(es_is(result_of("erlang", "function_exported", ES_LIST(module, function, 1)), es_am_true));
    EXPECT(es_is(result_of("erlang", "function_exported", ES_LIST(module, function, 0)), es_am_false));
    EXPECT(
        es_is(result_of("erlang", "function_exported", ES_LIST(module, atom_of("where"), 1)), es_am_false));
    EXPECT(
        es_is(result_of("erlang", "function_exported", ES_LIST(atom_of("erl"), function, 1)), es_am_false));
}

/* ---- the node ---- */

static es_term version_text(const char *before, char out[64])
{
    (void)snprintf(out, 64, "%s%d.%d.%d", before, ES_VERSION_MAJOR, ES_VERSION_MINOR, ES_VERSION_PATCH);
    return string_of(out);
}

SHORT_STORY(the_shell_and_observer_get_the_numbers_of_the_node)
{
    static const char *const keys[] = {"process_count", "process_limit", "schedulers"};
    char text[64];
    es_node_info node;
    join();
    settle();
    es_node_info_get(&node);
    const int64_t values[] = {node.processes, node.process_limit, node.schedulers}, atoms = esi_atom_count();
    const es_term all = result_of("observer_backend", "sys_info", ES_T(ES_NIL));
    for (int i = 0; i < 3; i++) {
        EXPECT(is_like(result_of("erlang", "system_info", ES_LIST(atom_of(keys[i]))), ES_T(values[i])));
        EXPECT(number_in(all, keys[i]) == values[i]);
    }
    EXPECT(number_in(all, "schedulers_online") == node.schedulers &&
           number_in(all, "wordsize_internal") == 8);
    EXPECT(number_in(all, "atom_count") >= atoms && number_in(all, "atom_count") <= esi_atom_count());
    EXPECT(number_in(all, "atom_limit") == esi_atom_limit());
    const es_term count = result_of("erlang", "system_info", ES_LIST(atom_of("atom_count")));
    EXPECT(is_like(count, ES_T((int64_t)esi_atom_count())));
    EXPECT(es_equal(value_in(all, "version"), version_text("", text)));
    EXPECT(es_equal(result_of("erlang", "system_info", ES_LIST(atom_of("version"))), string_of(text)));
    (void)snprintf(text, sizeof text, "%d", (int)getpid());
    EXPECT(es_equal(result_of("os", "getpid", ES_T(ES_NIL)), string_of(text)));
}

SHORT_STORY(the_shell_gets_the_visible_nodes)
{
    join_and_meet();
    connect_as(other_name, ESI_NODE_PUBLISHED);
    EXPECT(is_like(result_of("erlang", "nodes", ES_T(ES_NIL)), ES_LIST(other_name)));
}

static void has_a_megabyte(void)
{
    *(char *)es_alloc(1 << 20) = 1;
    waits();
}

SHORT_STORY(the_memory_of_the_node_is_that_of_all_processes_and_the_rest)
{
    int64_t bytes = 0;
    es_spawn(has_a_megabyte);
    es_spawn(has_a_megabyte);
    settle();
    const es_term all = result_of("erlang", "memory", ES_T(ES_NIL)),
                  shown = value_in(result_of(dashboard, "usage_callback", ES_T(ES_NIL)), "memory");
    EXPECT(number_in(all, "total") == number_in(all, "processes") + number_in(all, "system"));
    EXPECT(number_in(all, "total") > 1 << 20 &&
           number_in(all, "processes_used") == number_in(all, "processes"));
    EXPECT(number_in(shown, "total") == number_in(shown, "process") + number_in(shown, "other"));
    EXPECT(es_get_int64(result_of("erlang", "memory", ES_LIST(processes)), &bytes) && bytes >> 20 == 2);
    EXPECT(number_in(shown, "process") >> 20 == 2);
}

SHORT_STORY(the_uptime_is_in_milliseconds)
{
    const int64_t before_ms = esi_uptime_ms();
    es_sleep(5000);
    EXPECT(esi_uptime_ms() - before_ms >= 4999 && esi_uptime_ms() - before_ms <= 5002);
    EXPECT(number_in(result_of(dashboard, "usage_callback", ES_T(ES_NIL)), "uptime") >= before_ms + 4999);
}

/* ---- observer and etop ---- */

SHORT_STORY(observer_and_etop_get_a_record_for_each_process)
{
    const es_info info = example();
    es_literal record = ES_TUPLE(ES_ANY, info.pid, info.memory_bytes, info.reductions, named, 0,
                                 ES_TUPLE(engset, ES_ANY, 1), 3);
    es_term all = es_nil(), memory = es_nil();
    result_of("observer_backend", "procs_info", ES_LIST(es_self()));
    es_receive
        es_case(ES_TUPLE(ES_ANY, es_self(), &all))
            EXPECT(es_list_length(all) == es_processes(NULL, 0) && has(all, record));
    result_of("observer_backend", "etop_collect", ES_LIST(es_self()));
    es_receive
        es_case(ES_TUPLE(es_self(),
                         ES_TUPLE(ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY, ES_ANY, &memory, &all)))
            EXPECT(has(all, record) && number_in(memory, "processes") < number_in(memory, "total"));
    EXPECT(is_quiet());
}

SHORT_STORY(load_charts_come_in_their_interval_until_a_message_or_the_end_of_their_window)
{
    const es_atom module = atom_of("observer_backend"), function = atom_of("fetch_stats");
    const es_pid window = es_spawn(waits),
                 own = es_spawn(esi_export_main, ES_TUPLE(module, function, ES_LIST(es_self(), 300))),
                 other = es_spawn(esi_export_main, ES_TUPLE(module, function, ES_LIST(window, 300)));
    for (int i = 0; i < 2; i++)
        EXPECT(!got_within(ES_ANY, 290) && got_within(ES_ANY, 20));
    es_send(own, stop);
    es_send_exit(window, es_am_kill);
    settle();
    EXPECT(!es_is_alive(own) && !es_is_alive(other));
}

/* ---- appmon ---- */

static es_answer till_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    return es_unknown(request);
}
ES_SERVER(till, int, .call = till_call);
ES_SUPERVISOR(store, ES_CHILDREN({.id = "till", ES_START(till, .name = "till")}));
ES_APPLICATION(market, .version = "1", .supervisor = &store);

static es_term delivered(es_pid monitor, es_atom what, es_atom about)
{
    es_term result = es_nil();
    es_send(monitor, ES_TUPLE(es_am_gen_cast, ES_TUPLE(es_self(), what, about, true, ES_NIL)));
    es_receive
        es_case(ES_TUPLE(delivery, monitor, what, about, &result))
            result = es_keep(result);
    return result;
}

static es_pid start_appmon(es_pid starter)
{
    es_pid monitor = ES_NO_PID;
    EXPECT(es_match(result_of("appmon_info", "start_link2", ES_LIST(starter, es_self(), ES_NIL)),
                    ES_TUPLE(es_am_ok, &monitor)));
    return monitor;
}

SHORT_STORY(appmon_gets_each_application_once_and_only_its_processes)
{
    const es_atom name = atom_of("market");
    const es_info outside = example();
    const es_pid monitor = start_appmon(es_self());
    EXPECT(es_application_start("market", ES_START_TEMPORARY, 1000, NULL) == ES_OK);
    EXPECT(is_like(delivered(monitor, app_ctrl, hello),
                   ES_LIST(ES_TUPLE(ES_ANY, engset, ES_ANY), ES_TUPLE(ES_ANY, name, ES_ANY))));
    const es_term tree = delivered(monitor, app, name), all = es_tuple_get(tree, 1),
                  links = es_tuple_get(tree, 2);
    EXPECT(has(all, ES_TUPLE(es_whereis(atom_of("till")), string_of("till"))) &&
           !has(all, ES_TUPLE(outside.pid, ES_ANY)));
    EXPECT(es_list_length(links) == es_list_length(all) - 1 &&
           !has(links, ES_TUPLE(ES_ANY, es_tuple_get(tree, 0))));
}

SHORT_STORY(appmon_gets_names_as_characters_and_ends_at_a_normal_exit_signal)
{
    const es_pid monitor = start_appmon(es_self()), pid = es_spawn_opt(ES_WITH(.name = "\u20ac1"), waits);
    EXPECT(has(es_tuple_get(delivered(monitor, app, engset), 1), ES_TUPLE(pid, ES_LIST(0x20ac, '1'))));
    es_send_exit(monitor, es_am_normal);
    settle();
    EXPECT(!es_is_alive(monitor));
}

SHORT_STORY(appmon_delivers_each_change_within_two_seconds_until_its_starter_ends)
{
    const es_pid starter = es_spawn(waits), monitor = start_appmon(starter);
    delivered(monitor, app_ctrl, shop); /* first: it starts the controller of applications */
    delivered(monitor, app, engset);
    delivered(monitor, app, engset);
    delivered(monitor, app, shop);
    es_send(monitor, ES_TUPLE(es_am_gen_cast, ES_TUPLE(es_self(), app, shop, false, ES_NIL)));
    EXPECT(!got_within(ES_ANY, 2010));
    es_spawn(waits);
    EXPECT(!got_within(ES_ANY, 1980) && got_within(ES_TUPLE(delivery, monitor, app, engset, ES_ANY), 20));
    EXPECT(is_quiet() && es_application_start("market", ES_START_TEMPORARY, 1000, NULL) == ES_OK);
    EXPECT(got_within(ES_TUPLE(delivery, monitor, app_ctrl, shop, ES_ANY), 2010));
    EXPECT(es_list_length(result_of("application", "which_applications", ES_T(ES_NIL))) == 2);
    es_send_exit(starter, es_am_kill);
    settle();
    EXPECT(!es_is_alive(monitor));
}

/* ---- LiveDashboard ---- */

static es_term listed(const char *search, const char *by, const char *direction, int limit)
{
    return result_of(dashboard, "processes_callback",
                     ES_LIST(search, atom_of(by), atom_of(direction), limit));
}

SHORT_STORY(the_dashboard_finds_a_process_by_its_name_or_its_pid)
{
    const es_info info = example();
    char pid[64];
    es_term found = es_nil();
    es_print(pid, sizeof pid, es_lend(info.pid));
    EXPECT(is_like(listed(pid, "memory", "asc", 1), ES_TUPLE(ES_LIST(ES_ANY), 1)));
    EXPECT(is_like(listed("amed", "memory", "asc", 0), ES_TUPLE(ES_NIL, 1)));
    if (!EXPECT(is_like(listed("amed", "memory", "asc", 9), ES_TUPLE(ES_LIST(&found), 1))))
        return;
    EXPECT(number_in(found, "memory") == info.memory_bytes &&
           number_in(found, "reductions") == info.reductions);
    EXPECT(is_like(value_in(found, "name_or_initial_call"), ES_T("named")));
}

static void works(void)
{
    for (int i = 0; i < 500; i++) {
        es_send(es_self(), hello);
        EXPECT(got(hello));
    }
    waits();
}

SHORT_STORY(the_dashboard_sorts_by_memory_and_by_reductions)
{
    const es_pid large = es_spawn(has_a_megabyte), busy = es_spawn(works);
    settle();
    EXPECT(is_like(listed("", "memory", "desc", 1),
                   ES_TUPLE(ES_LIST(ES_CONS(ES_TUPLE(ES_ANY, large), ES_ANY)), ES_ANY)));
    EXPECT(is_like(listed("", "reductions", "desc", 1),
                   ES_TUPLE(ES_LIST(ES_CONS(ES_TUPLE(ES_ANY, busy), ES_ANY)), ES_ANY)));
}

SHORT_STORY(the_dashboard_gets_the_reductions_since_it_asked_last)
{
    const es_atom by = atom_of("reductions_diff"), down = atom_of("desc");
    const es_pid earlier = es_spawn(works), later = es_spawn_opt(ES_WITH(.name = "Later"), waits);
    es_term before = es_none(), row = es_nil();
    settle();
    EXPECT(is_like(result_of(dashboard, "processes_callback", ES_LIST(nil, by, down, 1, nil)),
                   ES_TUPLE(ES_LIST(&row), es_processes(NULL, 0), &before)));
    EXPECT(is_like(value_in(row, "pid"), ES_T(earlier)) &&
           number_in(row, "reductions_diff") == number_in(row, "reductions"));
    for (int i = 0; i < 100; i++)
        es_send(later, hello);
    settle();
    EXPECT(is_like(result_of(dashboard, "processes_callback", ES_LIST("works", by, down, 1, before)),
                   ES_TUPLE(ES_LIST(&row), 1, ES_ANY)) &&
           number_in(row, "reductions_diff") == 0);
    EXPECT(is_like(result_of(dashboard, "processes_callback", ES_LIST(nil, by, down, 1, before)),
                   ES_TUPLE(ES_LIST(&row), ES_ANY, ES_ANY)) &&
           !es_match(value_in(row, "pid"), earlier));
    EXPECT(is_like(listed("later", "memory", "asc", 1), ES_TUPLE(ES_LIST(ES_ANY), 1)));
    EXPECT(is_like(listed("later!", "memory", "asc", 1), ES_TUPLE(ES_NIL, 0)));
}

static void never_waits(void)
{
    for (;;)
        es_yield();
}

static es_term applications(es_literal search, const char *direction, int limit)
{
    return result_of(dashboard, "applications_info_callback",
                     ES_LIST(search, es_am_name, atom_of(direction), limit));
}

SHORT_STORY(the_dashboard_gets_the_applications_and_their_trees)
{
    const es_atom name = atom_of("market");
    const es_literal own = ES_CONS(ES_TUPLE(es_am_name, engset), ES_ANY),
                     other = ES_CONS(ES_TUPLE(es_am_name, name), ES_ANY);
    EXPECT(es_application_start("market", ES_START_TEMPORARY, 1000, NULL) == ES_OK);
    EXPECT(is_like(applications(ES_T(nil), "asc", 9), ES_TUPLE(ES_LIST(own, other), 2)));
    EXPECT(is_like(applications(ES_T(nil), "desc", 1), ES_TUPLE(ES_LIST(other), 2)));
    EXPECT(is_like(applications(ES_T("ket"), "asc", 9), ES_TUPLE(ES_LIST(other), 1)));
    es_term branch = result_of(dashboard, "app_tree_callback", ES_LIST(name));
    EXPECT(is_like(branch, ES_TUPLE(ES_TUPLE(atom_of("master"), ES_ANY, ES_ANY), ES_ANY)));
    while (es_match(branch, ES_TUPLE(ES_ANY, ES_LIST(&branch)))) {
    }
    EXPECT(is_like(branch,
                   ES_TUPLE(ES_TUPLE(es_am_worker, es_whereis(atom_of("till")), atom_of("till")), ES_NIL)));
}

SHORT_STORY(the_dashboard_gets_the_largest_size_of_the_pool_and_the_processes_that_wait)
{
    es_term row = es_nil();
    const int64_t large = INT64_C(1) << 40;
    EXPECT(is_like(result_of(dashboard, "memory_allocators_callback", ES_LIST(large)),
                   ES_TUPLE(ES_LIST(&row), large)));
    EXPECT(number_in(row, "block_size") > 0 &&
           number_in(row, "block_size") <= number_in(row, "carrier_size"));
    EXPECT(number_in(row, "carrier_size") < large && number_in(row, "max_carrier_size") == large);
    EXPECT(is_like(result_of(dashboard, "memory_allocators_callback", ES_LIST(1)),
                   ES_TUPLE(ES_LIST(&row), ES_ANY)));
    EXPECT(number_in(row, "max_carrier_size") == number_in(row, "carrier_size"));
    for (int i = 0; i < 3; i++)
        es_spawn(never_waits);
    EXPECT(number_in(result_of(dashboard, "usage_callback", ES_T(ES_NIL)), "total_run_queue") == 3);
}

SHORT_STORY(the_dashboard_gets_the_usage_and_the_environment)
{
    char banner[64];
    es_node_info node;
    setenv("ENGSET_TEST_SET", "yes", 1);
    es_node_info_get(&node);
    version_text("Engset ", banner);
    const es_term all =
        result_of(dashboard, "info_callback", ES_LIST(ES_LIST("ENGSET_TEST_UNSET", 1, "ENGSET_TEST_SET")));
    const int64_t atoms = esi_atom_count();
    EXPECT(is_like(value_in(all, "environment"),
                   ES_LIST(ES_TUPLE("ENGSET_TEST_UNSET", nil), ES_TUPLE("ENGSET_TEST_SET", "yes"))));
    EXPECT(is_like(value_in(value_in(all, "system_info"), "banner"), ES_T((const char *)banner)));
    EXPECT(number_in(value_in(all, "system_limits"), "atoms") == esi_atom_limit());
    EXPECT(number_in(value_in(all, "system_usage"), "atoms") == atoms);
    EXPECT(number_in(value_in(all, "system_usage"), "processes") == node.processes);
    EXPECT(es_is(value_in(result_of(dashboard, "info_callback", ES_LIST(nil)), "environment"), nil));
}

SHORT_STORY(each_page_for_what_the_node_does_not_have_is_empty)
{
    static const char *const lists[] = {"ets_callback", "sockets_callback", "ports_callback"};
    for (int i = 0; i < 3; i++)
        EXPECT(is_like(result_of(dashboard, lists[i], ES_LIST(0, 0, 0, 0)), ES_TUPLE(ES_NIL, 0)));
    EXPECT(es_is(result_of(dashboard, "ets_info_callback", ES_LIST(0)), es_am_error));
    EXPECT(es_is(result_of(dashboard, "socket_info_callback", ES_LIST(0, 0)), es_am_error));
    EXPECT(es_is(result_of(dashboard, "port_info_callback", ES_LIST(0, 0)), es_am_error));
    EXPECT(es_is(result_of(dashboard, "process_info_callback", ES_LIST(dead_pid(), ES_NIL)), es_am_error));
    EXPECT(is_like(result_of(dashboard, "applications_info_callback", ES_LIST(nil, es_am_name, nil, 9)),
                   ES_TUPLE(ES_LIST(ES_ANY), 1)));
    EXPECT(es_is_nil(result_of(dashboard, "supervisor_children", ES_LIST(dead_pid()))));
    EXPECT(es_is_nil(result_of("observer_backend", "get_socket_list", ES_T(ES_NIL))));
    EXPECT(es_is_nil(result_of("observer_backend", "socket_info", ES_T(ES_NIL))));
    EXPECT(es_list_length(result_of("application", "which_applications", ES_LIST(5000))) == 1);
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
