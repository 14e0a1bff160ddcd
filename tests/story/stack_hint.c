/* stack_hint.c - the hint of a stack overflow names the setting that applies to the process. */
#include "stack_users.h"
#include "last_run.h"

/* No stack holds ENDLESS. For a stack of SIZE the hint proposes 2097152 bytes. */
enum { ENDLESS = 128 * MIB, SIZE = 512 * KIB };

#define BY_SPAWN    "spawn it with ES_WITH(.stack_size_bytes = 2097152)"
#define BY_CHILD    "set .stack_size_bytes = 2097152 in its es_child_spec"
#define BY_POOL     "set .stack_size_bytes = 2097152 in its ES_POOL()"
#define BY_LISTENER "set .stack_size_bytes = 2097152 in its ES_LISTENER()"
#define BY_NODE     "raise the node's default with ES_STACK_KB=2048 or es_options.stack_size_bytes"
#define BY_CALL     "give 2097152 bytes to es_on_big_stack()"

ES_POOL(deep_pool, .worker = &deep_server);
ES_LISTENER(deep_listener, .server = &deep_server, .address = "127.0.0.1:0");

static bool is_in_library;

#define REQUEST (is_in_library ? ES_TUPLE(in_library, ENDLESS) : ES_T(ENDLESS))

static void overflow(void)
{
    obey(es_lend(REQUEST));
}

static void overflow_with(void *unused)
{
    (void)unused;
    overflow();
}

/* ---- each kind of process ---- */

static void in_a_spawned_process(void)
{
    wait_for_end(es_spawn(overflow));
}

static void in_a_child(void)
{
    server_obeys(started_child((es_child_spec){ES_START(deep_server)}), REQUEST);
}

static void in_an_isolated_child(void)
{
    server_obeys(started_child((es_child_spec){ES_START(deep_server), .isolated = true}), REQUEST);
}

static es_err start_after_a_helper(es_term args, es_started *out)
{
    in_a_spawned_process();
    return es_try_start(ES_WITH(.link = true), &deep_server, args, &out->pid, &out->info);
}

static void in_a_helper_of_a_start_function(void)
{
    started_child((es_child_spec){.start = start_after_a_helper});
}

static void in_a_worker(void)
{
    worker_obeys(started(&deep_pool), REQUEST);
}

static void in_a_connection(void)
{
    connection_obeys(started(&deep_listener), REQUEST);
}

static es_term overflow_as_task(es_term args)
{
    overflow();
    return args;
}

static void in_a_task(void)
{
    es_trap_exit(true);
    wait_for_end(es_task_async(overflow_as_task, 0).pid);
}

static void in_a_branch(void)
{
    es_term reason;
    es_try_par(&reason) es_branch(overflow);
}

static es_answer overflow_in_init(es_supervisor_spec *spec, es_term args)
{
    (void)spec, (void)args;
    overflow();
    return es_ok();
}
ES_SUPERVISOR(top_sup, .init = overflow_in_init);
ES_APPLICATION(deep, .version = "1", .supervisor = &top_sup);

static void in_the_top_of_an_application(void)
{
    EXPECT_INT(es_application_start("deep", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_ECLOSED);
}

static void overflow_on_a_big_stack(void)
{
    EXPECT_INT(es_on_big_stack(SIZE, overflow_with, NULL), ES_OK);
}

static void on_a_big_stack(void)
{
    wait_for_end(es_spawn(overflow_on_a_big_stack));
}

static void do_nothing(void *unused)
{
    (void)unused;
}

static void overflow_after_a_big_stack(void)
{
    EXPECT_INT(es_on_big_stack(MIB, do_nothing, NULL), ES_OK);
    overflow();
}

static void after_a_big_stack(void)
{
    wait_for_end(es_spawn(overflow_after_a_big_stack));
}

static void on_half_the_largest_stack(void)
{
    wait_for_end(es_spawn_opt(ES_WITH(.stack_size_bytes = 32 * MIB), overflow));
}

static void on_the_largest_stack(void)
{
    wait_for_end(es_spawn_opt(ES_WITH(.stack_size_bytes = 64 * MIB), overflow));
}

static const struct kind {
    void (*run)(void);
    const char *hint;
} kinds[] = {
    {in_a_spawned_process, BY_SPAWN},
    {in_a_child, BY_CHILD},
    {in_a_helper_of_a_start_function, BY_SPAWN},
    {in_a_worker, BY_POOL},
    {in_a_connection, BY_LISTENER},
    {overflow, BY_NODE}, /* in the first process */
    {in_a_task, BY_NODE},
    {in_a_branch, BY_NODE},
    {in_the_top_of_an_application, BY_NODE},
    {on_a_big_stack, BY_CALL},
    {after_a_big_stack, BY_SPAWN},
    {on_half_the_largest_stack, "ES_WITH(.stack_size_bytes = 67108864)"},
    {on_the_largest_stack, "no stack is larger"},
};

/* ---- the two messages ---- */

static void (*run_first)(void);

static void first_process(void *unused)
{
    (void)unused;
    esi_report_set_sink(NULL);
    run_first();
    if (story_notes.failures)
        fprintf(stderr, "%s\n", story_notes.first);
}

static void run_in_a_node(void (*run)(void))
{
    run_first = run;
    run_to_its_end(first_process);
}

CASE(the_report_names_the_setting_of_each_kind_of_process, 1, "")
{
    is_in_library = false;
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        run_in_a_node(kinds[i].run);
        assert_true(WIFEXITED(outcome.status));
        assert_has(outcome.said, "E0203");
        assert_has(outcome.said, kinds[i].hint);
    }
}

CASE(the_report_of_an_isolated_child_names_its_spec, 1, "")
{
    is_in_library = false;
    run_in_a_node(in_an_isolated_child);
    assert_has(outcome.said, BY_CHILD);
}

CASE(the_last_message_and_the_dump_name_the_setting_of_each_kind_of_process, 1, "")
{
    is_in_library = true;
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        run_in_a_node(kinds[i].run);
        assert_node_ended_by(SIGSEGV, "rule: rule 7: stack overflow");
        assert_has(outcome.said, kinds[i].hint);
        assert_has(outcome.dump, kinds[i].hint);
    }
}

static int set_up(void **state)
{
    if (setenv("ES_STACK_KB", "512", 1) != 0 || setenv("ES_REPORTS", "1", 1) != 0)
        return -1;
    return make_folder(state);
}

int main(void)
{
    return run_all_tests(set_up, remove_folder);
}
