/* supervisor_start.c - a supervisor and its children start, and invalid specs are refused. */
#include "supervisor.h"

ES_ATOMS(d, start_spec, duplicate_child_name, missing_id, missing_start, invalid_shutdown,
         invalid_restart_type, supervisor_data, invalid_intensity, invalid_period, invalid_strategy,
         failed_to_start_child, invalid_partitions, specs, bad_return, invalid_backoff, invalid_heartbeat);

static es_answer ignores_it(es_supervisor_spec *spec, es_term args)
{
    (void)spec, (void)args;
    return es_ignore();
}

static es_answer gives_nonsense(es_supervisor_spec *spec, es_term args)
{
    (void)spec, (void)args;
    return (es_answer){0};
}

ES_SUPERVISOR(ignoring_sup, .init = ignores_it, THREE);

ES_SUPERVISOR(nonsense_sup, .init = gives_nonsense, THREE);

STORY(init_may_ignore_or_give_nonsense, "SUP-01 SUP-02")
{
    es_pid pid;
    begin();
    EXPECT(es_try_start(ES_WITH(.link = true), &ignoring_sup, none, &pid, NULL) == ES_EIGNORE);
    EXPECT(got_exit(ES_ANY, es_am_normal));
    EXPECT(refused_with(&nonsense_sup, ES_TUPLE(bad_return, ES_ANY)));
    EXPECT(is_quiet());
}

ES_SUPERVISOR(negative_sup, .intensity = -3, THREE);

ES_SUPERVISOR(timeless_sup, .period_s = -1, THREE);

ES_SUPERVISOR(parted_sup, .partitions = 2);

ES_SUPERVISOR(strange_sup, .strategy = (es_strategy)17, THREE);

STORY(flags_that_make_no_sense_start_no_process, "SUP-03")
{
    begin();
    EXPECT(refused_with(&negative_sup, ES_TUPLE(supervisor_data, ES_TUPLE(invalid_intensity, -3))));
    EXPECT(refused_with(&timeless_sup, ES_TUPLE(supervisor_data, ES_TUPLE(invalid_period, -1))));
    EXPECT(refused_with(&strange_sup, ES_TUPLE(supervisor_data, ES_TUPLE(invalid_strategy, 17))));
    EXPECT(refused_with(&parted_sup, ES_TUPLE(supervisor_data, ES_TUPLE(invalid_partitions, 2))));
    EXPECT(is_quiet());
}

STORY(without_flags_one_restart_in_five_seconds_is_admitted, "SUP-04 SUP-05")
{
    begin();
    es_pid sup = up_with(&plain_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_cast(pid_of(sup, b), crash);
    EXPECT(next_is(down, b) && next_is(up, b));
    es_cast(pid_of(sup, b), crash);
    EXPECT(next_is(down, b) && next_is(down, c) && next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));
}

ES_SUPERVISOR(twins_sup, ES_CHILDREN(CHILD(a), CHILD(a)));

ES_SUPERVISOR(nameless_sup, ES_CHILDREN({ES_START(worker_server)}));

ES_SUPERVISOR(startless_sup, ES_CHILDREN({.id = "a"}));

ES_SUPERVISOR(hasty_sup, ES_CHILDREN(CHILD(a, .shutdown_ms = -7)));

ES_SUPERVISOR(backward_sup, ES_CHILDREN(CHILD(a, .backoff = {.first_ms = -1})));

ES_SUPERVISOR(more_than_all_sup, ES_CHILDREN(CHILD(a, .backoff = {.first_ms = 100, .jitter = 1.5})));

ES_SUPERVISOR(heartless_sup, ES_CHILDREN(CHILD(a, .heartbeat_ms = -2)));

ES_SUPERVISOR(odd_sup, ES_CHILDREN(CHILD(a, .restart = (es_restart)9)));

STORY(children_that_make_no_sense_start_no_process, "SUP-06 SUP-07")
{
    begin();
    EXPECT(refused_with(&twins_sup, ES_TUPLE(start_spec, ES_TUPLE(duplicate_child_name, a))));
    EXPECT(refused_with(&nameless_sup, ES_TUPLE(start_spec, missing_id)));
    EXPECT(refused_with(&startless_sup, ES_TUPLE(start_spec, missing_start)));
    EXPECT(refused_with(&hasty_sup, ES_TUPLE(start_spec, ES_TUPLE(invalid_shutdown, -7))));
    EXPECT(refused_with(&backward_sup, ES_TUPLE(start_spec, ES_TUPLE(invalid_backoff, ES_ANY))));
    EXPECT(refused_with(&more_than_all_sup, ES_TUPLE(start_spec, ES_TUPLE(invalid_backoff, ES_ANY))));
    EXPECT(refused_with(&heartless_sup, ES_TUPLE(start_spec, ES_TUPLE(invalid_heartbeat, -2))));
    EXPECT(refused_with(&odd_sup, ES_TUPLE(start_spec, ES_TUPLE(invalid_restart_type, 9))));
    EXPECT(is_quiet());
}

STORY(children_start_in_order_and_stop_in_the_opposite_one, "SUP-09 SUP-10")
{
    begin();
    es_pid sup = up_with(&plain_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_send_exit(sup, es_am_shutdown);
    EXPECT(next_is(down, c) && next_is(down, b) && next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));
}

STORY(a_child_that_does_not_start_takes_those_before_it_down, "SUP-11")
{
    begin();
    atomic_store(&fails_to_come[2], 1);
    EXPECT(refused_with(&plain_sup, ES_TUPLE(es_am_shutdown, ES_TUPLE(failed_to_start_child, c, r))));
    EXPECT(ALL_COME_UP(a, b) && next_is(fails, c) && next_is(down, b) && next_is(down, a));
}

static es_err starts_no_process(es_term args, es_started *out)
{
    (void)args, (void)out;
    return ES_OK;
}

ES_SUPERVISOR(unknown_sup, ES_CHILDREN({.id = "a", .start = starts_no_process}));

STORY(what_a_start_function_gives_is_passed_on, "SUP-12 SUP-15")
{
    es_pid pid = ES_NO_PID;
    es_term info = es_none();
    begin();
    EXPECT(
        refused_with(&unknown_sup, ES_TUPLE(es_am_shutdown, ES_TUPLE(failed_to_start_child, a, bad_return))));
    es_pid sup = up_with(&empty_sup);
    EXPECT(es_add_child(sup, (&(const es_child_spec){.id = "a", .start = starts_with_info, .args = "a"}),
                        &pid, &info) == ES_OK);
    EXPECT(es_match(info, ES_TUPLE(more, 1)) && es_is_alive(pid));
}

/* How many of the next calls of the start function end in an error, and in which one. */
static _Atomic(int) crashes_to_come;

static _Atomic(int) crashes_by;

enum { BY_EXIT, BY_FAULT, BY_ANSWER, ALL_WAYS };

/* Does `why` tell the last error? For a fault it also holds the place. */
static bool says_how(es_term why)
{
    switch (atomic_load(&crashes_by)) {
    case BY_EXIT:
        return es_is(why, crash);
    case BY_FAULT:
        return es_match(why, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY));
    default:
        return es_match(why, ES_TUPLE(es_am_badarg, es_am_answer));
    }
}

static es_err crashes_or_starts(es_term args, es_started *out)
{
    if (atomic_load(&crashes_to_come) > 0) {
        atomic_fetch_sub(&crashes_to_come, 1);
        tell(fails, d);
        if (atomic_load(&crashes_by) == BY_FAULT)
            *(volatile int *)NULL = 1;
        if (atomic_load(&crashes_by) == BY_ANSWER)
            es_answer_now(es_ok()); /* a start function is no callback that es_answer_now() could leave */
        es_exit(crash);
    }
    return es_try_start(ES_WITH(.link = true), &worker_server, args, &out->pid, NULL);
}

#define CRASHING(...)                                                   \
    {                                                                   \
        .id = "d", .start = crashes_or_starts, .args = "d", __VA_ARGS__ \
    }

ES_SUPERVISOR(crashing_sup, .intensity = 3, ES_CHILDREN(CHILD(a), CHILD(b), CRASHING(), CHILD(c)));

ES_SUPERVISOR(crashing_many_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({.start = crashes_or_starts, .restart = ES_TEMPORARY}));

STORY(a_start_function_that_crashes_when_the_supervisor_comes_up_fails_to_start, "SUP-12")
{
    begin();
    for (int how = BY_EXIT; how < ALL_WAYS; how++) {
        atomic_store(&crashes_to_come, 1);
        atomic_store(&crashes_by, how);
        es_term why = es_none(), crashed;
        EXPECT(es_try_start(ES_WITH(.link = true), &crashing_sup, none, NULL, &why) == ES_ECLOSED);
        EXPECT(es_match(why, ES_TUPLE(es_am_shutdown, ES_TUPLE(failed_to_start_child, d, &crashed))));
        EXPECT(says_how(crashed));
        es_drop(why);
        EXPECT(ALL_COME_UP(a, b) && next_is(fails, d) && next_is(down, b) && next_is(down, a));
        es_receive {
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, ES_TUPLE(es_am_shutdown, ES_ANY))) {
            }
        }
    }
}

STORY(a_start_function_that_crashes_later_is_a_failed_start, "SUP-12 SUP-18")
{
    es_pid pid = ES_NO_PID;
    begin();
    es_pid sup = up_with(&empty_sup);
    for (int how = BY_EXIT; how < ALL_WAYS; how++) {
        const es_child_spec spec = CRASHING();
        es_term why = es_none();
        atomic_store(&crashes_to_come, 1);
        atomic_store(&crashes_by, how);
        EXPECT(es_add_child(sup, &spec, &pid, &why) == ES_ECLOSED && next_is(fails, d) && !knows(sup, d));
        EXPECT(says_how(why));
        es_drop(why);
        EXPECT(es_add_child(sup, &spec, &pid, NULL) == ES_OK && next_is(up, d));

        atomic_store(&crashes_to_come, 2); /* the child ends; two starts crash, and the third one succeeds */
        EXPECT(es_cast(pid, crash) == ES_OK);
        EXPECT(next_is(down, d) && next_is(fails, d) && next_is(fails, d) && next_is(up, d));

        EXPECT(es_terminate_child(sup, d) == ES_OK && next_is(down, d));
        atomic_store(&crashes_to_come, 1);
        EXPECT(es_restart_child(sup, d) == ES_ECLOSED && next_is(fails, d) && shows(sup, d, es_am_undefined));
        EXPECT(es_restart_child(sup, d) == ES_OK && next_is(up, d));
        EXPECT(es_terminate_child(sup, d) == ES_OK && next_is(down, d) && es_delete_child(sup, d) == ES_OK);
    }
    es_pid many = up_with(&crashing_many_sup);
    es_child_counts n;
    atomic_store(&crashes_to_come, 1);
    EXPECT(es_start_child(many, d, &pid, NULL) == ES_ECLOSED && next_is(fails, d));
    EXPECT(es_start_child(many, d, &pid, NULL) == ES_OK && next_is(up, d));
    EXPECT(es_count_children(many, &n) == ES_OK && n.active == 1);
}

static es_pid the_same;

static es_err starts_the_same(es_term args, es_started *out)
{
    (void)args;
    out->pid = the_same;
    return ES_OK;
}

STORY(a_start_function_that_gives_a_child_that_is_there_already_is_refused, "")
{
    es_pid pid = ES_NO_PID;
    es_term why = es_none();
    begin();
    es_pid sup = up_with(&empty_sup);
    EXPECT(es_add_child(sup, (&(const es_child_spec)CHILD(a)), &the_same, NULL) == ES_OK && next_is(up, a));
    EXPECT(es_add_child(sup, (&(const es_child_spec){.id = "b", .start = starts_the_same}), &pid, &why) ==
           ES_ECLOSED);
    EXPECT(es_is(why, bad_return) && !knows(sup, b) && es_is_alive(the_same));
    es_send_exit(sup, es_am_shutdown);
    EXPECT(next_is(down, a) && got_exit(sup, es_am_shutdown));
}

STORY(a_child_that_ignores_is_kept_and_a_temporary_one_is_not, "SUP-13 SUP-14 SUP-25")
{
    es_child_counts n;
    es_pid pid;
    begin();
    es_pid sup = up_with(&empty_sup);
    EXPECT(es_add_child(sup, (&(const es_child_spec)CHILD(a)), &pid, NULL) == ES_OK);
    EXPECT(es_add_child(sup, (&(const es_child_spec)CHILD(ignore)), &pid, NULL) == ES_EIGNORE);
    EXPECT(es_add_child(
               sup, (&(const es_child_spec){.id = "inner", ES_START(empty_sup), .type = ES_CHILD_SUPERVISOR}),
               &pid, NULL) == ES_OK);
    EXPECT(shows(sup, ignore, es_am_undefined));
    EXPECT(es_count_children(sup, &n) == ES_OK && n.specs == 3 && n.active == 2 && n.supervisors == 1 &&
           n.workers == 2);
    EXPECT(es_restart_child(sup, ignore) == ES_OK);
    EXPECT(es_delete_child(sup, ignore) == ES_OK && !knows(sup, ignore));
    EXPECT(es_add_child(sup, (&(const es_child_spec)CHILD(ignore, .restart = ES_TEMPORARY)), &pid, NULL) ==
           ES_EIGNORE);
    EXPECT(!knows(sup, ignore));
}

STORY(an_id_is_had_by_one_child, "SUP-16 SUP-17 SUP-18")
{
    es_pid pid, old;
    es_term why = es_none();
    begin();
    es_pid sup = up_with(&empty_sup);
    const es_child_spec spec = CHILD(a), failing = CHILD(fails);
    EXPECT(es_add_child(sup, &spec, &old, NULL) == ES_OK);
    EXPECT(es_add_child(sup, &spec, &pid, &why) == ES_EEXIST &&
           es_match(why, ES_TUPLE(es_am_already_started, old)));
    EXPECT(es_terminate_child(sup, a) == ES_OK);
    EXPECT(es_add_child(sup, &spec, &pid, &why) == ES_EEXIST && es_is(why, es_am_already_present));
    EXPECT(es_add_child(sup, &failing, &pid, &why) == ES_ECLOSED && es_is(why, r));
    EXPECT(!knows(sup, fails));
}

STORY(a_child_can_be_ended_restarted_and_deleted_by_hand, "SUP-19 SUP-20 SUP-21 SUP-22 SUP-23")
{
    begin();
    es_pid sup = up_with(&strict_sup);
    EXPECT(ALL_COME_UP(a, b));
    EXPECT(es_restart_child(sup, a) == ES_EEXIST && es_restart_child(sup, c) == ES_ENOTFOUND);
    EXPECT(es_delete_child(sup, a) == ES_EEXIST);
    EXPECT(es_terminate_child(sup, a) == ES_OK && next_is(down, a) && shows(sup, a, es_am_undefined));
    EXPECT(es_terminate_child(sup, a) == ES_OK);
    EXPECT(es_terminate_child(sup, c) == ES_ENOTFOUND);
    EXPECT(es_terminate_child(sup, b) == ES_OK && next_is(down, b) && !knows(sup, b));
    EXPECT(es_restart_child(sup, a) == ES_OK && next_is(up, a));
    EXPECT(es_terminate_child(sup, a) == ES_OK && next_is(down, a));
    EXPECT(es_delete_child(sup, a) == ES_OK && !knows(sup, a));
    EXPECT(es_is_alive(sup));
}

STORY(children_are_listed_the_latest_first, "SUP-24")
{
    es_term list = es_none();
    begin();
    es_pid sup = up_with(&plain_sup);
    EXPECT(es_which_children(sup, &list) == ES_OK);
    EXPECT(es_match(list, ES_LIST(ES_TUPLE(c, ES_ANY, es_am_worker, ES_ANY),
                                  ES_TUPLE(b, ES_ANY, es_am_worker, ES_ANY),
                                  ES_TUPLE(a, ES_ANY, es_am_worker, ES_ANY))));
}

static _Atomic(int) nameless_lines, lines_with_a_pid;

static void count_names(int level, const char *line, size_t length)
{
    (void)level, (void)length;
    atomic_fetch_add(&nameless_lines, strstr(line, "child <none>") != NULL);
    atomic_fetch_add(&lines_with_a_pid, strstr(line, "child w <0.") != NULL);
}

enum { REPORTED_A_SECOND = 20, CRASHES = REPORTED_A_SECOND + 2 };

static void crashes_many_within_a_second(void)
{
    begin();
    es_pid sup = up_with(&crowd_sup), pid = ES_NO_PID;
    for (int i = 0; i < CRASHES; i++) {
        EXPECT(es_start_child(sup, ES_TUPLE(d, i), &pid, NULL) == ES_OK && next_is(up, d));
        es_cast(pid, crash);
        EXPECT(next_is(down, d));
    }
    while (children_of(sup) > 0)
        es_yield();
}

/* A crash report names the process itself. Beyond the limit of reports, the supervisor logs a line for
 * each child. */
CASE(a_child_without_an_id_is_named_by_its_pid, 1, "")
{
    esi_log_set_sink(count_names);
    play_simulated(crashes_many_within_a_second, 1);
    be_quiet();
    assert_int_equal(atomic_load(&nameless_lines), 0);
    assert_true(atomic_load(&lines_with_a_pid) >= CRASHES - REPORTED_A_SECOND);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
