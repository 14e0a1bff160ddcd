/* supervisor_stop.c - stopping children, also significant ones, and the end of the node. */
#include "supervisor.h"
#include "rounds.h"

ES_ATOMS(start_spec, bad_combination, significant);

ES_SUPERVISOR(short_sup, ES_CHILDREN({.id = "a", .start = start_stubborn, .shutdown_ms = 100}));

SIMULATED_STORY(a_child_that_does_not_stop_in_time_is_killed, "SUP-45")
{
    begin();
    es_pid sup = up_with(&short_sup), child = pid_of(sup, a);
    es_ref ref = es_monitor(child);
    int64_t before_ns = es_now_ns();
    es_send_exit(sup, es_am_shutdown);
    EXPECT(got_down(ref, child, es_am_killed));
    EXPECT(es_now_ns() - before_ns >= 100 * INT64_C(1000000) &&
           es_now_ns() - before_ns < 110 * INT64_C(1000000));
    EXPECT(got_exit(sup, es_am_shutdown));
}

ES_SUPERVISOR(brutal_sup, ES_CHILDREN(CHILD(a, .shutdown_ms = ES_BRUTAL_KILL)));

STORY(a_brutal_kill_does_not_ask_the_child, "SUP-46")
{
    begin();
    es_pid sup = up_with(&brutal_sup), child = pid_of(sup, a);
    es_ref ref = es_monitor(child);
    EXPECT(next_is(up, a));
    EXPECT(es_terminate_child(sup, a) == ES_OK);
    EXPECT(got_down(ref, child, es_am_killed));
    EXPECT(is_quiet());
}

ES_SUPERVISOR(endless_sup, ES_CHILDREN({.id = "a", ES_START(lingering_server), .shutdown_ms = ES_INFINITY}));

SIMULATED_STORY(a_child_without_a_limit_is_waited_for, "SUP-47")
{
    begin();
    es_pid sup = up_with(&endless_sup);
    es_send_exit(sup, es_am_shutdown);
    EXPECT(next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));
}

STORY(a_child_that_unlinked_itself_is_stopped_all_the_same, "SUP-48")
{
    begin();
    es_pid sup = up_with(&plain_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_pid child = pid_of(sup, b);
    es_cast(child, unlinks);
    es_sys_get_state(child, &(es_term){0});
    es_send_exit(child, es_am_kill); /* the child has no link, so the supervisor is not told */
    wait_for_end(child);
    EXPECT(es_terminate_child(sup, b) == ES_OK && shows(sup, b, es_am_undefined));
}

STORY(a_child_that_ends_for_its_own_reason_while_it_is_stopped_stops_nothing, "SUP-49")
{
    begin();
    es_pid sup = up_with(&plain_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_pid child = pid_of(sup, b);
    es_suspend(sup);
    es_cast(child, crash);
    wait_for_end(child);
    es_send_exit(sup, es_am_shutdown);
    es_resume(sup);
    EXPECT(got_exit(sup, es_am_shutdown));
    EXPECT(next_is(down, b));
}

STORY(a_supervisor_ends_with_its_parents_reason, "SUP-50 SUP-51 SUP-52")
{
    begin();
    es_atom reasons[] = {r, es_am_normal};
    for (int i = 0; i < 2; i++) {
        es_pid sup = up_with(&plain_sup), other = es_spawn(waits);
        EXPECT(ALL_COME_UP(a, b, c));
        es_send(sup, ES_TUPLE(es_am_EXIT, other, r));
        es_send(sup, more);
        EXPECT(shows(sup, a, es_am_undefined) == false && es_is_alive(sup));
        es_send_exit(sup, reasons[i]);
        EXPECT(next_is(down, c) && next_is(down, b) && next_is(down, a));
        EXPECT(got_exit(sup, reasons[i]));
    }
}

ES_SUPERVISOR(any_sup, .auto_shutdown = ES_SHUTDOWN_ON_ANY, .intensity = 5,
              ES_CHILDREN(CHILD(a), CHILD(b, .restart = ES_TRANSIENT, .significant = true),
                          CHILD(c, .restart = ES_TEMPORARY, .significant = true)));

ES_SUPERVISOR(every_sup, .auto_shutdown = ES_SHUTDOWN_ON_ALL,
              ES_CHILDREN(CHILD(a, .restart = ES_TRANSIENT, .significant = true),
                          CHILD(b, .restart = ES_TRANSIENT, .significant = true), CHILD(c)));

ES_SUPERVISOR(never_sup, ES_CHILDREN(CHILD(a, .restart = ES_TRANSIENT, .significant = true)));

ES_SUPERVISOR(permanent_sup, .auto_shutdown = ES_SHUTDOWN_ON_ANY, ES_CHILDREN(CHILD(a, .significant = true)));

STORY(the_end_of_a_significant_child_is_the_supervisors, "SUP-60 SUP-61 SUP-62")
{
    begin();
    es_pid sup = up_with(&any_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_cast(pid_of(sup, b), crash);
    EXPECT(next_is(down, b) && next_is(up, b));
    leaves_with(sup, b, es_from_atom(es_am_normal));
    EXPECT(next_is(down, c) && next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));

    sup = up_with(&any_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_cast(pid_of(sup, c), crash);
    EXPECT(next_is(down, c) && next_is(down, b) && next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));
}

STORY(the_end_of_all_significant_children_is_the_supervisors, "SUP-63 SUP-64")
{
    begin();
    es_pid sup = up_with(&every_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    leaves_with(sup, a, es_from_atom(es_am_normal));
    while (!shows(sup, a, es_am_undefined))
        es_yield();
    EXPECT(is_quiet());
    leaves_with(sup, b, es_from_atom(es_am_shutdown));
    EXPECT(next_is(down, c));
    EXPECT(got_exit(sup, es_am_shutdown));
    EXPECT(refused_with(&never_sup, ES_TUPLE(start_spec, ES_TUPLE(bad_combination, ES_ANY))));
    EXPECT(refused_with(&permanent_sup, ES_TUPLE(start_spec, ES_TUPLE(bad_combination, ES_ANY))));
}

ES_SUPERVISOR(every_later_sup, .auto_shutdown = ES_SHUTDOWN_ON_ALL, .intensity = 5,
              ES_CHILDREN(CHILD(a, .restart = ES_TRANSIENT, .significant = true,
                                .backoff = {.first_ms = 1000, .max_ms = 1000}),
                          CHILD(b, .restart = ES_TRANSIENT, .significant = true)));

SIMULATED_STORY(a_significant_child_that_waits_for_its_restart_keeps_the_supervisor, "")
{
    begin();
    es_pid sup = up_with(&every_later_sup);
    EXPECT(ALL_COME_UP(a, b));
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a));
    while (!shows(sup, a, es_am_restarting))
        es_yield();
    leaves_with(sup, b, es_from_atom(es_am_normal));
    EXPECT(next_is(up, a) && es_is_alive(sup));
}

static void spins(es_term args)
{
    (void)args;
    es_trap_exit(true);
    es_init_ack(es_self());
    for (;;)
        __asm__ volatile("");
}

static es_err start_spinning(es_term args, es_started *out)
{
    return start_linked(spins, args, out);
}

ES_SUPERVISOR(spinning_sup, ES_CHILDREN({.id = "a", .start = start_spinning, .shutdown_ms = 50}));

REAL_STORY(a_child_that_spins_is_ended_when_the_time_is_over, 1, "SUP-68")
{
    begin();
    es_pid sup = up_with(&spinning_sup), child = pid_of(sup, a);
    es_ref ref = es_monitor(child);
    es_send_exit(sup, es_am_shutdown);
    EXPECT(got_down(ref, child, es_am_killed));
    EXPECT(got_exit(sup, es_am_shutdown));
}

static es_answer plain_init(worker *self, es_term args)
{
    /* This child does not trap exits: the node's stop ends it before its supervisor does. */
    (void)self, (void)args;
    return es_ok();
}

ES_SERVER(plain_server, worker, .init = plain_init);

ES_SUPERVISOR(plain_tree_sup,
              ES_CHILDREN({.id = "a", ES_START(plain_server)}, {.id = "b", ES_START(plain_server)}));

ES_SUPERVISOR(two_level_sup,
              ES_CHILDREN({.id = "inner", ES_START(plain_tree_sup), .type = ES_CHILD_SUPERVISOR},
                          {.id = "c", ES_START(plain_server)}));

static _Atomic(int) lines;

static void count_line(int level, const char *line, size_t length)
{
    (void)level, (void)line, (void)length;
    atomic_fetch_add(&lines, 1);
}

static void starts_a_tree_and_ends(void *unused)
{
    (void)unused;
    if (es_pid_is_none(es_start_link(&two_level_sup, none)))
        es_exit(es_am_error);
}

CASE(when_the_node_stops_no_child_is_restarted_and_no_line_is_logged, 20, "SUP-10")
{
    atomic_store(&lines, 0);
    esi_log_set_sink(count_line);
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(20); seed++)
        assert_int_equal(es_run_simulated(seed, starts_a_tree_and_ends, NULL, NULL, NULL), 0);
    assert_int_equal(es_run(starts_a_tree_and_ends, NULL, NULL), 0);
    be_quiet();
    assert_int_equal(atomic_load(&lines), 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
