/* node_stop.c - proves that a node stops its supervision trees from the top, before all other processes. */
#include <engset.h>
#include <signal.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "outcome.h"

ES_ATOMS(store, helper);

/* One letter for each process that has stopped in order, and '!' for one that found the node broken. */
static char events[32];
static _Atomic(int) event_count;
static int64_t terminate_ms;

static void note(char event)
{
    events[event_count++] = event;
}

/* ---- servers ---- */

static es_answer store_call(int *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    return es_reply(es_am_ok);
}
ES_SERVER(store_server, int, .call = store_call); /* does not trap exits */

static bool node_works(void)
{
    return es_try_ask(store, 1, PATIENCE_MS, es_am_ok) == ES_OK &&
           es_try_ask(helper, 1, PATIENCE_MS, es_am_ok) == ES_OK && !es_pid_is_none(es_spawn(returns));
}

static es_answer writer_init(char *self, es_term args)
{
    es_atom name = es_am_undefined;
    EXPECT(es_get_atom(args, &name));
    *self = es_atom_text(name)[0];
    es_trap_exit(true);
    return es_ok();
}

static void writer_terminate(char *self, es_term reason)
{
    (void)reason;
    es_sleep(terminate_ms);
    note(node_works() ? *self : '!');
}
ES_SERVER(writer, char, .init = writer_init, .terminate = writer_terminate);

#define WRITER(name)                                                      \
    {                                                                     \
        .id = name, ES_START(writer, .args = name), .shutdown_ms = 100000 \
    }
ES_SUPERVISOR(inner, ES_CHILDREN(WRITER("b"), WRITER("c")));
ES_SUPERVISOR(root, ES_CHILDREN({.id = "store", ES_START(store_server, .name = "store")}, WRITER("a"),
                                {.id = "inner", ES_START(inner), .type = ES_CHILD_SUPERVISOR}, WRITER("d")));
ES_SUPERVISOR(extra, ES_CHILDREN(WRITER("x")));
ES_APPLICATION(base, .version = "1", .supervisor = &root);
ES_APPLICATION(front, .version = "1", .supervisor = &extra);

/* ---- programs ---- */

static void program_first(void *unused)
{
    es_start_opt(ES_WITH(.name = "helper"), &store_server, 0); /* belongs to no tree */
    story_first(unused);
}

static void program_begin(void (*body)(void), int64_t time_ms)
{
    memset(events, 0, sizeof events);
    event_count = 0;
    terminate_ms = time_ms;
    story_begin(body);
}

static void program_check(int status, const char *expected)
{
    assert_int_equal(story_notes.failures, 0);
    assert_string_equal(events, expected);
    assert_int_equal(status, 0);
}

static void run_real(void (*body)(void), const char *expected)
{
    program_begin(body, 2);
    program_check(es_run(program_first, NULL, &(es_options){.schedulers = 2}), expected);
}

static void run_simulated(void (*body)(void), int64_t time_ms, const char *expected)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        program_begin(body, time_ms);
        log_text[0] = '\0';
        esi_log_set_sink(note_line);
        const int status = es_run_simulated(seed, program_first, NULL, NULL, NULL);
        be_quiet();
        program_check(status, expected);
    }
}

static void run_both(void (*body)(void), const char *expected)
{
    run_real(body, expected);
    run_simulated(body, 2, expected);
    assert_string_equal(log_text, "");
}

static void starts_linked(void)
{
    es_start_link(&root, 0);
}

static void starts_unlinked(void)
{
    es_start(&root, 0);
}

CASE(a_tree_stops_from_the_top_when_the_first_process_returns, 1, "RES-15")
{
    run_both(starts_linked, "dcba");
    run_both(starts_unlinked, "dcba");
}

static void calls_until_sigterm(void)
{
    es_start(&root, 0);
    kill(getpid(), SIGTERM);
    for (;;)
        es_ask(store, 1, PATIENCE_MS, es_am_ok);
}

static void cleans_up_at_sigterm(void)
{
    es_trap_exit(true);
    const es_pid tree = es_start_link(&root, 0);
    const es_ref second_stage = es_monitor(helper);
    kill(getpid(), SIGTERM);
    EXPECT(got_exit(es_am_undefined, es_am_shutdown));
    note(node_works() ? 'm' : '!');
    es_send_exit(tree, es_am_shutdown);
    EXPECT(got_down(second_stage, ES_ANY, es_am_shutdown));
    EXPECT(!got_within(ES_TUPLE(es_am_EXIT, es_am_undefined, ES_ANY), STORY_QUIET_MS));
}

CASE(at_sigterm_the_first_process_gets_one_signal_before_the_trees_stop, 1, "RES-15 RES-08")
{
    run_real(calls_until_sigterm, "dcba");
    run_real(cleans_up_at_sigterm, "mdcba");
}

static void starts_applications_and_two_trees(void)
{
    EXPECT_INT(es_application_ensure_started("base", ES_START_PERMANENT, ES_INFINITY, NULL), ES_OK);
    EXPECT_INT(es_application_ensure_started("front", ES_START_PERMANENT, ES_INFINITY, NULL), ES_OK);
    es_start_link(&extra, 0);
    es_start(&extra, 0);
}

CASE(applications_stop_in_reverse_order_after_the_other_trees, 1, "RES-15")
{
    run_both(starts_applications_and_two_trees, "xxxdcba");
}

static es_answer owner_init(char *self, es_term args)
{
    es_start_link(&inner, 0);
    return writer_init(self, args);
}
ES_SERVER(owner, char, .init = owner_init, .terminate = writer_terminate);
ES_SUPERVISOR(above_owner, ES_CHILDREN({.id = "o", ES_START(owner, .args = "o")}, WRITER("p")));

static void starts_supervised_owner(void)
{
    es_start_opt(ES_WITH(.name = "store"), &store_server, 0);
    es_start_link(&above_owner, 0);
}

static void starts_lone_owner(void)
{
    es_start_opt(ES_WITH(.name = "store"), &store_server, 0);
    es_start(&owner, es_am_ok);
}

CASE(a_tree_that_a_server_has_started_stops_after_that_server, 1, "RES-15")
{
    run_both(starts_supervised_owner, "pocb");
    run_both(starts_lone_owner, "ocb");
}

static void removes_the_link(void)
{
    es_unlink(es_start_link(&root, 0));
}

CASE(a_tree_stops_even_if_no_owner_stops_it, 1, "RES-15")
{
    run_simulated(removes_the_link, 2, "dcba");
}

CASE(children_get_their_own_shutdown_times_within_es_stop_ms, 1, "RES-15")
{
    run_simulated(starts_linked, 40000, "dcba");
    assert_int_equal(setenv("ES_STOP_MS", "90000", 1), 0);
    run_simulated(starts_linked, 40000, "dc!!");
    assert_int_equal(unsetenv("ES_STOP_MS"), 0);
    assert_int_equal(text_count(log_text, "did not stop in time"), 1);
}

static es_err start_waits_for_helper(es_term args, es_started *out)
{
    (void)args, (void)out;
    wait_for_end(es_whereis(helper));
    return ES_EIGNORE;
}
ES_SUPERVISOR(stuck, ES_CHILDREN({.id = "stuck", .start = start_waits_for_helper}));

static void starts_stuck(void)
{
    es_start_link(&stuck, 0);
}

static void leaves_a_stuck_supervisor(void)
{
    es_spawn(starts_stuck);
    let_all_come_to_rest();
}

CASE(a_supervisor_that_does_not_react_does_not_hold_up_the_node, 1, "RES-15")
{
    run_simulated(leaves_a_stuck_supervisor, 0, "");
    assert_int_equal(text_count(log_text, "does not respond to the shutdown"), 1);
}

static void joiner_terminate(char *self, es_term reason)
{
    (void)reason;
    wait_for_end(es_whereis(helper));
    note(*self);
}
ES_SERVER(joiner, char, .init = writer_init, .terminate = joiner_terminate);
ES_SUPERVISOR(patient, ES_CHILDREN({.id = "j", ES_START(joiner, .args = "j"), .shutdown_ms = ES_INFINITY}));

static void starts_patient(void)
{
    es_start_link(&patient, 0);
}

CASE(a_worker_without_a_shutdown_time_does_not_hold_up_the_node, 1, "RES-15")
{
    run_simulated(starts_patient, 0, "j");
    assert_int_equal(text_count(log_text, "a worker without a shutdown time"), 1);
}

static void notes_later(void)
{
    es_sleep(1);
    note('!');
}

static void leaves_a_linked_worker(void)
{
    starts_linked();
    es_spawn_link(notes_later);
}

CASE(a_linked_worker_does_not_outlive_the_variables_of_the_first_process, 1, "RES-15")
{
    run_simulated(leaves_a_linked_worker, 10, "dcba");
}

static __attribute__((no_sanitize("address"))) void reads_at_the_end(const char *letter)
{
    es_trap_exit(true);
    kill(getpid(), SIGTERM);
    EXPECT(got_exit(es_am_undefined, es_am_shutdown));
    note(*letter);
}

static __attribute__((no_sanitize("address"))) void lends_until_sigterm(void)
{
    char letter = 'v';
    starts_linked();
    es_spawn(reads_at_the_end, &letter);
    waits();
}

CASE(the_stack_of_the_first_process_stays_readable_after_sigterm, 1, "RES-15")
{
    run_real(lends_until_sigterm, "dcbav");
}

static void kills_the_store_later(void)
{
    es_sleep(1);
    es_send_exit(es_whereis(store), es_am_kill);
}

static void loses_a_child_during_the_stop(void)
{
    EXPECT_INT(es_application_ensure_started("base", ES_START_PERMANENT, ES_INFINITY, NULL), ES_OK);
    es_start_link(&extra, 0);
    es_spawn(kills_the_store_later);
}

CASE(a_supervisor_restarts_children_until_it_is_stopped, 1, "RES-15")
{
    run_simulated(loses_a_child_during_the_stop, 1000, "xdcba");
}

static void uses_an_application_at_sigterm(void)
{
    EXPECT_INT(es_application_ensure_started("base", ES_START_PERMANENT, ES_INFINITY, NULL), ES_OK);
    es_trap_exit(true);
    es_monitor(store);
    kill(getpid(), SIGTERM);
    EXPECT(got_exit(es_am_undefined, es_am_shutdown));
    note(got_within(ES_ANY, 100) ? '!' : 'm');
}

CASE(the_first_process_cleans_up_before_the_applications_stop, 1, "RES-15")
{
    run_real(uses_an_application_at_sigterm, "mdcba");
}

static es_err run_embedded(bool is_driven, int64_t time_ms, int64_t timeout_ms)
{
    program_begin(starts_unlinked, time_ms);
    assert_int_equal(es_node_start(&(es_options){.is_driven = is_driven}), ES_OK);
    const es_err error = es_wait_process(es_spawn(program_first, NULL), ES_INFINITY, NULL);
    assert_true(error == ES_OK || error == ES_ENOPROC);
    return es_node_stop(timeout_ms);
}

CASE(es_node_stop_stops_the_trees_first_and_keeps_its_limit, 1, "RES-15")
{
    for (int is_driven = 0; is_driven < 2; is_driven++) {
        program_check(run_embedded(is_driven, 2, ES_INFINITY), "dcba");
        assert_int_equal(run_embedded(is_driven, ES_INFINITY, 50), ES_ETIMEOUT);
    }
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
