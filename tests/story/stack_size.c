/* stack_size.c - the size of the stack of a child, a worker and a connection, and the node's default. */
#include "stack_users.h"
#include "proc/fault/stack_hint.h"
#include "proc/schedule/default_stack.h"
#include "proc/schedule/schedule.h"

/* A stack of LARGE bytes holds FITS, which the default of no build holds, and does not hold TOO_MUCH. */
enum { LARGE = MIB, FITS = LARGE / 2, TOO_MUCH = LARGE, TOO_LARGE = 64 * MIB + 1 };

ES_POOL(large_pool, .worker = &deep_server, .most = 2, .queue_limit = 1, .stack_size_bytes = LARGE);
ES_LISTENER(large_listener, .server = &deep_server, .address = "127.0.0.1:0", .stack_size_bytes = LARGE);
ES_SUPERVISOR(large_sup, .intensity = 5,
              ES_CHILDREN({.id = "deep", ES_START(deep_server, .name = "deep"), .stack_size_bytes = LARGE}));
ES_SUPERVISOR(many_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, .partitions = 2,
              ES_CHILDREN({ES_START(deep_server), .stack_size_bytes = LARGE}));
ES_ATOMS(deep);

static es_err start_deep(es_term args, es_started *out)
{
    return es_try_start(ES_WITH(.link = true), &deep_server, args, &out->pid, &out->info);
}

static void expect_large(es_pid server)
{
    EXPECT(server_obeys(server, ES_T(FITS)));
    EXPECT(!server_obeys(server, ES_T(TOO_MUCH)));
}

STORY(each_kind_of_child_has_the_stack_of_its_spec, "")
{
    es_pid pid = ES_NO_PID;
    expect_large(started_child((es_child_spec){ES_START(deep_server), .stack_size_bytes = LARGE}));
    expect_large(started_child((es_child_spec){.start = start_deep, .stack_size_bytes = LARGE}));
    expect_large(
        started_child((es_child_spec){ES_START(deep_server), .isolated = true, .stack_size_bytes = LARGE}));
    started(&many_sup);
    EXPECT_INT(es_start_child(es_partition(&many_sup, 1), 0, &pid, NULL), ES_OK);
    expect_large(pid);
    EXPECT(!server_obeys(started_child((es_child_spec){ES_START(deep_server)}), ES_T(FITS)));
}

SIMULATED_STORY(a_child_has_its_stack_after_a_restart, "")
{
    started(&large_sup);
    expect_large(es_whereis(deep));
    let_all_come_to_rest();
    expect_large(es_whereis(deep));
}

SIMULATED_STORY(first_additional_and_replaced_workers_have_the_stack_of_their_pool, "")
{
    const es_pid pool = started(&large_pool);
    es_pid first = ES_NO_PID;
    EXPECT(!worker_obeys(pool, ES_T(TOO_MUCH)));
    let_all_come_to_rest();
    EXPECT(worker_obeys(pool, ES_T(FITS)));
    EXPECT_INT(es_pool_take(pool, STORY_PATIENCE_MS, &first), ES_OK);
    EXPECT(worker_obeys(pool, ES_T(FITS)));
}

STORY(a_connection_has_the_stack_of_its_listener, "")
{
    const es_pid listener = started(&large_listener);
    EXPECT(connection_obeys(listener, ES_T(FITS)));
    EXPECT(!connection_obeys(listener, ES_T(TOO_MUCH)));
    EXPECT(connection_obeys(listener, ES_TUPLE(in_library, FITS)));
}

/* ---- sizes that are refused ---- */

ES_POOL(huge_pool, .worker = &deep_server, .stack_size_bytes = TOO_LARGE);
ES_LISTENER(huge_listener, .server = &deep_server, .address = "127.0.0.1:0", .stack_size_bytes = TOO_LARGE);
ES_SUPERVISOR(huge_sup, ES_CHILDREN({.id = "deep", ES_START(deep_server), .stack_size_bytes = TOO_LARGE}));
ES_APPLICATION(huge, .version = "1", .supervisor = &bare_sup, .stack_size_bytes = TOO_LARGE);

static bool names_the_limit(es_term reason)
{
    char text[400];
    es_print(text, sizeof text, reason);
    return text_has(text, ".stack_size_bytes is at most 64 MiB");
}

SIMULATED_STORY(a_size_above_64_mib_is_refused_with_the_cause, "")
{
    const es_behaviour *const behaviours[] = {&huge_pool, &huge_listener, &huge_sup};
    es_term reason = es_none();
    es_pid pid;
    for (size_t i = 0; i < sizeof behaviours / sizeof behaviours[0]; i++) {
        EXPECT_INT(es_try_start(NULL, behaviours[i], 0, &pid, &reason), ES_ECLOSED);
        EXPECT(names_the_limit(reason));
    }
    EXPECT_INT(es_application_start("huge", ES_START_TEMPORARY, ES_INFINITY, &reason), ES_ECLOSED);
    EXPECT(names_the_limit(reason));
}

/* ---- the node's default ---- */

static size_t measured_bytes;

/* The library's ESI_STACK_DEFAULT, which depends on how the library was compiled, and not this file. */
static size_t built_in_bytes;

static void measure(void)
{
    measured_bytes = esi_stack_bytes_of(esi_enter());
    esi_leave();
}

static size_t stack_of_a_new_process(void)
{
    wait_for_end(es_spawn(measure));
    return measured_bytes;
}

static void measure_default(void *result)
{
    *(size_t *)result = stack_of_a_new_process();
}

/* Returns the default stack of a node with that option and variable. 0: the node has not started. */
static size_t default_with(size_t option_bytes, const char *variable)
{
    size_t bytes = 0;
    assert_int_equal(setenv("ES_STACK_KB", variable, 1), 0);
    const es_options options = {.schedulers = 1, .stack_size_bytes = option_bytes};
    const int status = es_run(measure_default, &bytes, &options);
    assert_int_equal(unsetenv("ES_STACK_KB"), 0);
    assert_int_equal(status == 0, bytes != 0);
    return bytes;
}

CASE(the_default_is_that_of_the_options_or_else_of_the_variable, 1, "")
{
    assert_true(built_in_bytes == 64 * KIB || built_in_bytes == 256 * KIB);
    assert_int_equal(default_with(0, ""), built_in_bytes);
    assert_int_equal(default_with(0, "512"), 512 * KIB);
    assert_int_equal(default_with(0, "513"), MIB);
    assert_int_equal(default_with(2 * MIB, "512"), 2 * MIB);
    assert_int_equal(default_with(0, "0"), built_in_bytes);
}

CASE(a_default_out_of_range_is_refused, 1, "")
{
    assert_int_equal(default_with(0, "63"), 0);
    assert_int_equal(default_with(0, "65537"), 0);
    assert_int_equal(default_with(0, "1M"), 0);
    assert_int_equal(default_with(64 * KIB - 1, ""), 0);
    assert_int_equal(default_with(TOO_LARGE, ""), 0);
}

ES_APPLICATION(large, .version = "1", .supervisor = &bare_sup, .stack_size_bytes = LARGE);
ES_APPLICATION(small, .version = "1", .supervisor = &bare_sup, .stack_size_bytes = LARGE / 2);

static void start_application(const char *name)
{
    EXPECT_INT(es_application_start(name, ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
}

STORY(an_application_raises_the_default_and_does_not_lower_it, "")
{
    EXPECT_INT(stack_of_a_new_process(), built_in_bytes); /* a scheduler keeps this stack for the next */
    start_application("large");
    for (int i = 0; i < 4; i++)
        EXPECT_INT(stack_of_a_new_process(), LARGE);
    start_application("small");
    EXPECT_INT(stack_of_a_new_process(), LARGE);
    expect_large(started_child((es_child_spec){ES_START(deep_server), .isolated = true}));
    wait_for_end(es_spawn_opt(ES_WITH(.stack_size_bytes = LARGE / 2), measure));
    EXPECT_INT(measured_bytes, LARGE / 2);
}

int main(void)
{
    be_quiet();
    built_in_bytes = esi_default_stack_bytes();
    return run_all_tests(NULL, NULL);
}
