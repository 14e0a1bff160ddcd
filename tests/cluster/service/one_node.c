/* one_node.c - a service on one node: how its copy starts and ends, its settings, and its number file. */
#include <engset.h>
#include "cluster/service/config.h"
#include "cluster/service/vacate.h"
#include "expect.h"
#include "proc/process/kin.h"
#include "quiet.h"

ES_ATOMS(database, tester, store, copy, nodes, lease_ms, number_folder, bad_service, broken, outer, status,
         drain, problem);
ES_ATOM(guard, "service/subtree/guard");
ES_ATOM(namesake, "service/not_one");
ES_ATOM(child_guard, "service/child/guard");
ES_ATOM(whole_guard, "service/whole/guard");

/* A file of the first format. Its number is ahead of the wall clock. */
static const char number_file_1[] = "engset service number 1\n4000000000000000000\n";

static _Atomic(bool) hangs, fails;
static _Atomic(int) terminated;

/* It has a process that no link ends. */
static es_answer store_init(int *self, es_term args)
{
    es_atom service = es_am_undefined;
    (void)self;
    es_get_atom(args, &service);
    es_trap_exit(true);
    es_send(tester,
            ES_TUPLE(copy, es_self(), es_spawn(traps_and_waits), es_service_number(es_atom_text(service))));
    return fails ? es_stop(broken) : es_ok();
}

static void store_terminate(int *self, es_term reason)
{
    (void)self, (void)reason;
    terminated++;
    if (hangs)
        waits();
}
ES_SERVER(store_server, int, .init = store_init, .terminate = store_terminate);

ES_SERVICE(child, ES_START(store_server, .name = "store", .args = "child"), .settings = "outer");
ES_SUPERVISOR(tree, ES_CHILDREN({.id = "store",
                                 ES_START(store_server, .name = "store", .args = "subtree"),
                                 .shutdown_ms = ES_INFINITY}));
ES_SERVICE(subtree, ES_START(tree), .published = "store", .settings = "outer");
ES_SUPERVISOR(inner_root, ES_CHILDREN({.id = "store",
                                       ES_START(store_server, .name = "store", .args = "whole"),
                                       .shutdown_ms = ES_INFINITY}));
ES_APPLICATION(inner, .supervisor = &inner_root);
ES_SERVICE(whole, .application = "inner", .published = "store", .settings = "outer");
ES_SUPERVISOR(outer_root, ES_CHILDREN({.id = "child", ES_START(child)}));
ES_APPLICATION(outer, .supervisor = &outer_root);
ES_SERVICE(empty, .lease_ms = 1000);
ES_SERVICE(watched, .application = "inner", .published = "store", .heartbeat_ms = 1000);
ES_SERVICE(unwatchable, .application = "inner", .heartbeat_ms = 1000);

static const es_behaviour *const kinds[] = {&child, &subtree, &whole};
enum { KINDS = 3 };

struct copy {
    es_pid server, helper;
    int64_t number;
};

static struct copy next_copy(void)
{
    struct copy c = {0};
    EXPECT(got(ES_TUPLE(copy, &c.server, &c.helper, &c.number)) && c.number > 0);
    return c;
}

static bool is_gone(struct copy c)
{
    return !es_is_alive(c.server) && !es_is_alive(c.helper);
}

static void begin(void)
{
    hangs = fails = false;
    terminated = 0;
    es_trap_exit(true);
    EXPECT_INT(es_register(tester, es_self()), ES_OK);
}

static void set(es_atom key, const char *text)
{
    es_term value = es_none();
    EXPECT_INT(es_parse_term(text, &value), ES_OK);
    EXPECT_INT(es_application_set_env("outer", key, value), ES_OK);
}

static void stop(es_pid service)
{
    EXPECT_INT(es_stop_process(service, es_am_shutdown, ES_INFINITY), ES_OK);
}

static bool is_refused(const es_behaviour *service, const char *cause)
{
    es_pid pid;
    es_term reason;
    es_bin text;
    return es_try_start(NULL, service, 0, &pid, &reason) == ES_ECLOSED &&
           es_match(reason, ES_TUPLE(bad_service, &text)) &&
           memmem(text.data, text.size, cause, strlen(cause));
}

static void fails_at_any_message(void)
{
    es_receive
        es_case(ES_ANY)
            es_exit(broken);
}

STORY(a_restart_calls_no_process_that_only_has_the_name_of_a_service, "")
{
    const es_pid pid = es_spawn(fails_at_any_message);
    EXPECT_INT(es_register(namesake, pid), ES_OK);
    EXPECT_EQUAL(esi_services_vacate(), ES_NIL);
    EXPECT(es_is_alive(pid));
    es_send_exit(pid, es_am_kill);
}

STORY(without_nodes_the_copy_starts_and_stops_with_the_service, "")
{
    es_term none;
    begin();
    for (int i = 0; i < KINDS; i++) {
        const char *name = kinds[i]->name;
        const es_pid service = es_start(kinds[i], 0), published = es_service_whereis(name);
        const struct copy c = next_copy();
        EXPECT_EQUAL(published, c.server);
        EXPECT_EQUAL(es_service_node(name), es_node_name());
        EXPECT_INT(es_service_take_state(name, &none), ES_ENOTFOUND);
        EXPECT_INT(es_service_hand_over(name, 1), ES_ECLOSED);
        EXPECT(is_refused(kinds[i], "once on a node"));
        stop(service);
        EXPECT(is_gone(c) && terminated == i + 1 && es_pid_is_none(es_service_whereis(name)));
        EXPECT_INT(es_service_number(name), ES_ECLOSED);
    }
}

ES_SERVICE(slow, ES_START(store_server, .name = "store", .args = "slow"), .shutdown_ms = 8000);
ES_SUPERVISOR(above_slow, ES_CHILDREN({.id = "slow", ES_START(slow)}));

SIMULATED_STORY(a_supervisor_waits_as_long_as_the_service_needs, "")
{
    begin();
    const es_pid supervisor = es_start(&above_slow, 0);
    next_copy();
    hangs = true;
    const int64_t from_ns = es_now_ns();
    stop(supervisor);
    EXPECT_INT((es_now_ns() - from_ns) / 1000000, 8000);
}

STORY(a_copy_that_ends_is_restarted_in_its_application_with_a_higher_number, "")
{
    begin();
    EXPECT_INT(es_application_start("outer", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
    const struct copy first = next_copy();
    EXPECT(es_atom_equal(es_application_of(first.helper), outer));
    es_send_exit(first.server, es_am_kill);
    EXPECT(next_copy().number > first.number && is_gone(first));
}

STORY(a_copy_that_cannot_start_gives_its_reason, "")
{
    es_pid pid;
    es_term reason;
    begin();
    fails = true;
    EXPECT_INT(es_try_start(NULL, &child, 0, &pid, &reason), ES_ECLOSED);
    EXPECT_EQUAL(reason, broken);
    EXPECT(is_gone(next_copy()));
}

STORY(no_copy_outlives_a_process_of_the_service, "")
{
    const es_atom guards[] = {child_guard, guard, whole_guard, guard};
    begin();
    hangs = true;
    for (int i = 0; i < KINDS + 1; i++) {
        const es_pid service = es_start(i < KINDS ? kinds[i] : &subtree, 0);
        struct copy c = next_copy();
        const es_pid its_guard = es_whereis(guards[i]);
        es_send_exit(i < KINDS ? service : its_guard, es_am_kill);
        wait_for_end(service);
        wait_for_end(its_guard);
        do { /* a supervisor may restart the server before it is killed itself */
            wait_for_end(c.server);
            wait_for_end(c.helper);
        } while (there_is(ES_TUPLE(copy, &c.server, &c.helper, ES_ANY)));
    }
}

SIMULATED_STORY(a_copy_that_does_not_stop_is_killed, "")
{
    begin();
    hangs = true;
    for (int i = 0; i < KINDS; i++) {
        const es_pid service = es_start(kinds[i], 0);
        const int64_t start_ns = es_now_ns();
        stop(service);
        EXPECT_INT((es_now_ns() - start_ns) / 1000000000, 4);
        EXPECT(is_gone(next_copy()));
    }
}

SIMULATED_STORY(the_lease_ends_also_while_the_service_is_suspended, "")
{
    begin();
    set(nodes, "[nonode@nohost]");
    set(lease_ms, "1000");
    for (int i = 0; i < KINDS; i++) {
        const es_pid service = es_start(kinds[i], 0);
        const struct copy c = next_copy();
        es_sleep(5000);
        EXPECT(es_is_alive(c.server));
        es_sys_suspend(service);
        es_sleep(1010);
        EXPECT(is_gone(c));
        es_sys_resume(service);
        EXPECT(next_copy().number > c.number);
        stop(service);
    }
}

SIMULATED_STORY(a_service_waits_until_its_node_has_a_listed_name, "")
{
    begin();
    set(nodes, "['a@127.0.0.1']");
    es_start(&child, 0);
    EXPECT(!got_within(ES_ANY, 60000));
    EXPECT_INT(es_node_join("a@127.0.0.1", &(es_join_options){.cookie = "secret"}), ES_OK);
    next_copy();
}

SIMULATED_STORY(an_application_that_was_stopped_stays_stopped, "")
{
    begin();
    const es_pid service = es_start(&whole, 0);
    next_copy();
    EXPECT_INT(es_application_stop("inner", ES_INFINITY), ES_OK);
    EXPECT(!got_within(ES_ANY, 60000));
    stop(service);
    EXPECT_INT(es_application_start("inner", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
    EXPECT(is_refused(&whole, "is already running"));
    es_application_stop("inner", ES_INFINITY);
}

SIMULATED_STORY(numbers_go_on_from_the_file, "")
{
    const char *damaged[] = {"", "engset service number 2\n1\n", "engset service number 1\n12",
                             "engset service number 1\n-1\n"};
    begin();
    set(number_folder, "<<\"/tmp\">>");
    EXPECT_INT(es_file_write_all("/tmp/child.number", es_bytes(number_file_1, strlen(number_file_1))), ES_OK);
    for (int i = 1; i <= 2; i++) {
        stop(es_start(&child, 0));
        EXPECT_INT(next_copy().number, 4000000000000000000 + i);
    }
    for (size_t i = 0; i < sizeof damaged / sizeof *damaged; i++) {
        EXPECT_INT(es_file_write_all("/tmp/child.number", es_bytes(damaged[i], strlen(damaged[i]))), ES_OK);
        EXPECT(is_refused(&child, "is damaged"));
    }
}

SIMULATED_STORY(a_wrong_setting_is_refused_with_the_cause, "")
{
    const struct {
        es_atom key;
        const char *value, *cause;
    } rows[] = {
        {nodes, "a@b", "must be a list"},
        {nodes, "\"elastc\"", "must be a list"},
        {nodes, "[a]", "name@host"},
        {nodes, "[a@b, c@d, a@b]", "twice"},
        {nodes, "[a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p]", "at most 15"},
        {lease_ms, "99", "from 100"},
        {lease_ms, "long", "integer"},
        {number_folder, "1", "a path"},
        {number_folder, "<<\"/no/such/folder\">>", "/no/such/folder"},
    };
    EXPECT(is_refused(&unwatchable, "needs .published"));
    EXPECT(is_refused(&empty, "ES_START() or .application"));
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        set(rows[i].key, rows[i].value);
        story_expect(is_refused(&child, rows[i].cause), rows[i].value, __FILE__, __LINE__);
        es_application_unload("outer");
    }
}

SIMULATED_STORY(the_mode_may_be_an_atom_a_string_or_a_binary, "")
{
    static const struct {
        const char *value;
        enum esi_service_mode mode;
    } rows[] = {
        {"elastic", ESI_MODE_ELASTIC},
        {"\"elastic\"", ESI_MODE_ELASTIC},
        {"<<\"elastic\">>", ESI_MODE_ELASTIC},
        {"\"elastic_client\"", ESI_MODE_ELASTIC_CLIENT},
        {"[]", ESI_MODE_LIST},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct esi_service_config config;
        set(nodes, rows[i].value);
        EXPECT_INT(esi_service_config_read("child", &child_spec, &config), ES_OK);
        EXPECT_INT(config.mode, rows[i].mode);
    }
}

static void starts_child(void)
{
    es_start(&child, 0);
}

SIMULATED_STORY(a_new_service_waits_for_a_copy_that_is_slow_to_die, "")
{
    begin();
    const es_pid service = es_start(&child, 0);
    const es_pid its_guard = es_whereis(child_guard);
    const struct copy first = next_copy();
    EXPECT_INT(es_suspend(its_guard), ES_OK);
    es_send_exit(service, es_am_kill);
    wait_for_end(service);
    es_spawn(starts_child);
    EXPECT(!got_within(ES_TUPLE(copy, ES_ANY, ES_ANY, ES_ANY), 10000));
    EXPECT_INT(es_resume(its_guard), ES_OK);
    next_copy();
    EXPECT(is_gone(first));
}

SIMULATED_STORY(the_parent_kills_the_copy_if_the_guard_ends_and_the_service_cannot, "")
{
    begin();
    const es_pid service = es_start(&child, 0);
    const struct copy c = next_copy();
    EXPECT_INT(es_suspend(service), ES_OK);
    es_send_exit(es_whereis(child_guard), es_am_kill);
    es_sleep(1);
    EXPECT(is_gone(c));
}

SIMULATED_STORY(the_heartbeat_checks_the_published_process, "")
{
    begin();
    const es_pid service = es_start_link(&watched, 0);
    es_send_exit(es_whereis(store), es_am_kill); /* its supervisor replaces it */
    es_sleep(10000);
    EXPECT_INT(es_suspend(es_whereis(store)), ES_OK);
    EXPECT(got_within(ES_TUPLE(es_am_EXIT, service, es_am_killed), 2100));
}

static int warnings;

static void count_warnings(int level, const char *line, size_t length)
{
    (void)level, (void)length;
    warnings += strstr(line, "outer.nodes is not set") != NULL;
}

SIMULATED_STORY(a_node_that_gets_a_name_later_warns_once_if_the_list_is_not_set, "")
{
    es_literal is_well = ES_TUPLE(es_am_ok, ES_MAP(nodes, ES_NIL, problem, es_am_undefined));
    begin();
    warnings = 0;
    esi_log_set_sink(count_warnings);
    es_pid service = es_start(&child, 0);
    es_sleep(5000);
    EXPECT_INT(warnings, 0);
    EXPECT_INT(es_node_join("a@127.0.0.1", &(es_join_options){.cookie = "secret"}), ES_OK);
    es_sleep(5000);
    EXPECT_INT(warnings, 1);
    EXPECT(!es_match(es_call(service, status, 1000), is_well));
    stop(service);
    set(nodes, "[]");
    service = es_start(&child, 0);
    EXPECT_INT(warnings, 1);
    esi_log_set_sink(quiet_line);
    EXPECT(es_match(es_call(service, status, 1000), is_well));
    EXPECT_EQUAL(es_tuple_get(es_call(service, ES_TUPLE(drain, es_am_true), 1000), 0), es_am_error);
}

static void expect_start_needs_nodes(void)
{
    char text[400];
    es_pid service;
    es_term reason = es_none();
    EXPECT(es_try_start(NULL, &child, 0, &service, &reason) != ES_OK);
    es_print(text, sizeof text, reason);
    EXPECT(strstr(text, "nodes => []"));
}

SIMULATED_STORY(without_the_list_it_does_not_start_where_a_second_node_is_plausible, "")
{
    begin();
    set(database, "\"shop.db\"");
    stop(es_start(&child, 0));
    set(database, "\"postgresql://shop@127.0.0.1/shop\"");
    expect_start_needs_nodes();
    set(database, "undefined");
    EXPECT_INT(es_node_join("a@127.0.0.1", &(es_join_options){.cookie = "secret"}), ES_OK);
    expect_start_needs_nodes();
    set(nodes, "[]");
    stop(es_start(&child, 0));
}

SIMULATED_STORY(a_listed_node_has_each_number_in_its_file_before_it_uses_it, "")
{
    begin();
    set(nodes, "[nonode@nohost]");
    set(number_folder, "<<\"/tmp\">>");
    EXPECT_INT(es_file_write_all("/tmp/child.number", es_bytes(number_file_1, strlen(number_file_1))), ES_OK);
    int64_t last = 4000000000000000000;
    for (int i = 0; i < 2; i++) {
        const es_pid service = es_start(&child, 0);
        const int64_t number = next_copy().number;
        EXPECT(number > last);
        last = number;
        stop(service);
    }
}

static es_pid child_of(es_pid parent)
{
    struct esi_kin kin;
    for (uint64_t index = 0; esi_kin_next(&index, &kin);)
        if (kin.parent == parent.id)
            return kin.pid;
    return ES_NO_PID;
}

SIMULATED_STORY(a_slow_disk_delays_the_start_and_is_named, "")
{
    es_bin text = es_bytes("", 0);
    begin();
    set(nodes, "[nonode@nohost]");
    set(number_folder, "<<\"/tmp\">>");
    es_set_priority(ES_PRIORITY_MAX); /* ahead of the writer */
    const es_pid service = es_start(&child, 0);
    const es_pid writer = child_of(service);
    EXPECT_INT(es_suspend(writer), ES_OK);
    EXPECT(!got_within(ES_ANY, 60000));
    EXPECT(es_match(es_call(service, status, 1000), ES_TUPLE(es_am_ok, ES_MAP(problem, &text))));
    EXPECT(memmem(text.data, text.size, "disk is slow", strlen("disk is slow")));
    EXPECT_INT(es_resume(writer), ES_OK);
    next_copy();
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
