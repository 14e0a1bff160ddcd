/* supervisor_spec.c - the limits, defaults and effects of the fields of a supervisor and of a child. */
#include "supervisor.h"
#include "outcome.h"
#include <math.h>

/* ---- what is valid ---- */

LOGGED_STORY(each_field_of_a_child_is_valid_up_to_its_limit_and_named_beyond_it)
{
    static const struct {
        es_child_spec spec;
        const char *fault;
    } rows[] = {
        {CHILD(a, .restart = ES_TEMPORARY, .shutdown_ms = ES_BRUTAL_KILL, .type = ES_CHILD_SUPERVISOR), NULL},
        {CHILD(b, .backoff = {.reset_ms = ES_INFINITY, .jitter = 1}, .heartbeat_ms = ES_INFINITY), NULL},
        {{ES_START(worker_server)}, "missing_id"},
        {{.id = "c"}, "missing_start"},
        {CHILD(c, .restart = (es_restart)3), "{invalid_restart_type,3}"},
        {CHILD(c, .shutdown_ms = -3), "{invalid_shutdown,-3}"},
        {CHILD(c, .type = (es_child_type)2), "{invalid_child_type,2}"},
        {CHILD(c, .backoff = {.max_ms = -1}), "{invalid_backoff,"},
        {CHILD(c, .backoff = {.reset_ms = -2}), "{invalid_backoff,"},
        {CHILD(c, .backoff = {.jitter = -0.01}), "{invalid_backoff,"},
        {CHILD(c, .backoff = {.jitter = 1.01}), "{invalid_backoff,"},
        {CHILD(c, .backoff = {.jitter = NAN}), "{invalid_backoff,"},
        {CHILD(c, .heartbeat_ms = -2), "{invalid_heartbeat,-2}"},
        {CHILD(c, .message_limit = -1), "{invalid_limit,"},
        {CHILD(c, .message_limit = INT64_C(1) << 31), "{invalid_limit,"},
        {CHILD(c, .message_limit_policy = ES_LIMIT_DROP_NEWEST), "{invalid_limit,"},
        {CHILD(c, .memory_limit_bytes = (size_t)-1), "{invalid_limit,"},
        {CHILD(c, .restart = ES_TRANSIENT, .significant = true),
         "{bad_combination,[{auto_shutdown,never},{significant,true}]}"},
        {{.id = "c", .start = start_stubborn, .isolated = true}, "{invalid_isolated,"}};
    begin();
    es_pid sup = up_with(&empty_sup);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *fault = rows[i].fault;
        es_err error = es_check_children(&(es_supervisor_spec){.children = &rows[i].spec, .child_count = 1});
        EXPECT(fault ? error == ES_EINVAL && detail_has(fault) : error == ES_OK);
        error = es_add_child(sup, &rows[i].spec, NULL, NULL);
        EXPECT(fault ? error == ES_EINVAL && detail_has(fault) : error == ES_OK);
    }
    const es_child_spec garbled = {.id = "c", ES_START(worker_server, .args = "{")};
    EXPECT(es_add_child(sup, &garbled, NULL, NULL) == ES_EINVAL && detail_has("bad_start_spec"));
    EXPECT(children_of(sup) == 2 && !knows(sup, c));
}

CASE(each_flag_is_valid_up_to_its_limit_and_named_beyond_it, 1, "")
{
    const struct {
        es_supervisor_spec spec;
        const char *fault;
    } rows[] = {{{.intensity = ES_NO_RESTARTS, .auto_shutdown = ES_SHUTDOWN_ON_ALL}, NULL},
                {{.strategy = (es_strategy)4}, "{invalid_strategy,4}"},
                {{.intensity = -2}, "{invalid_intensity,-2}"},
                {{.auto_shutdown = (es_auto_shutdown)3}, "{invalid_auto_shutdown,3}"},
                {{.strategy = ES_SIMPLE_ONE_FOR_ONE, .partitions = -1}, "{invalid_partitions,-1}"},
                {{.strategy = ES_SIMPLE_ONE_FOR_ONE}, "bad_start_spec"},
                {{ES_CHILDREN(CHILD(a), CHILD(b), CHILD(a))}, "{duplicate_child_name,a}"},
                {{ES_CHILDREN(CHILD(a), CHILD(b), CHILD(b))}, "{duplicate_child_name,b}"},
                {{ES_CHILDREN({.id = "a"}, CHILD(b))}, "missing_start"},
                {{.auto_shutdown = ES_SHUTDOWN_ON_ANY, ES_CHILDREN(CHILD(a, .significant = true))},
                 "[{restart,permanent},{significant,true}]"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(es_check_children(&rows[i].spec), rows[i].fault ? ES_EINVAL : ES_OK);
        assert_true(!rows[i].fault || detail_has(rows[i].fault));
    }
}

/* ---- a supervisor whose spec the test sets ---- */

static es_supervisor_spec wanted;
static es_answer (*init_answers)(void);

static es_answer takes_what_is_wanted(es_supervisor_spec *spec, es_term args)
{
    EXPECT(es_is(args, none));
    *spec = wanted;
    return init_answers();
}

ES_SUPERVISOR(chosen_sup, .init = takes_what_is_wanted);

/* The children are copied to static memory, since a supervisor outlives the blocks of a test. */
static void want(es_supervisor_spec spec)
{
    static es_child_spec rooms[16][3];
    static unsigned used;
    wanted = spec;
    wanted.children =
        memcpy(rooms[used++ % 16], spec.children, (size_t)spec.child_count * sizeof *spec.children);
}

static es_pid up_as(es_supervisor_spec spec)
{
    want(spec);
    init_answers = es_ok;
    return up_with(&chosen_sup);
}

#define UP_AS(...) up_as((es_supervisor_spec){__VA_ARGS__})

/* Kills the child `id`. Does the supervisor live on? */
static bool survives_a_kill_of(es_pid sup, es_atom id)
{
    es_send_exit(pid_of(sup, id), es_am_kill);
    let_all_come_to_rest();
    return es_is_alive(sup);
}

SIMULATED_STORY(a_restart_counts_for_the_period_which_is_five_seconds_by_default, "")
{
    static const struct {
        int period_s, later_ms;
        bool survives;
    } rows[] = {{0, 4999, false}, {0, 5001, true}, {2, 1999, false}, {2, 2001, true}};
    begin();
    for (int i = 0; i < 4; i++) {
        es_pid sup = UP_AS(.period_s = rows[i].period_s, ES_CHILDREN(CHILD(a)));
        EXPECT(survives_a_kill_of(sup, a));
        es_sleep(rows[i].later_ms - 1);
        EXPECT(survives_a_kill_of(sup, a) == rows[i].survives);
        es_stop_process(sup, es_am_normal, ES_INFINITY);
    }
}

SIMULATED_STORY(the_restarts_of_all_children_count_together_up_to_the_intensity, "")
{
    begin();
    es_pid sup = UP_AS(.intensity = 17, ES_CHILDREN(CHILD(a), CHILD(b)));
    for (int i = 0; i < 17; i++)
        EXPECT(survives_a_kill_of(sup, i % 2 ? a : b));
    EXPECT(!survives_a_kill_of(sup, a));
}

SIMULATED_STORY(by_default_a_worker_has_five_seconds_to_end_and_a_supervisor_has_no_limit, "")
{
    begin();
    es_pid sup = UP_AS(ES_CHILDREN({.id = "a", .start = start_stubborn},
                                   {.id = "b", .start = start_stubborn, .type = ES_CHILD_SUPERVISOR}));
    es_pid inner = pid_of(sup, b);
    EXPECT(took_ms(es_terminate_child(sup, a)) == 5000);
    EXPECT(es_stop_process(sup, es_am_normal, 3600000) == ES_ETIMEOUT && es_is_alive(inner));
    es_send_exit(inner, es_am_kill);
    EXPECT(got_exit(sup, es_am_normal));
}

/* Tells its argument, and needs as many milliseconds to start as the argument says. */
static es_answer slow_init(worker *self, es_term args)
{
    int64_t ms = 0;
    (void)self;
    es_send(boss, ES_TUPLE(more, args));
    es_match(args, &ms);
    es_sleep(ms);
    return es_ok();
}

ES_SERVER(slow_server, worker, .init = slow_init);

SIMULATED_STORY(a_child_has_its_time_to_start_and_gets_an_empty_list_by_default, "")
{
    const es_child_spec late = {.id = "a", ES_START(slow_server, .args = "31"), .start_timeout_ms = 30},
                        timely = {.id = "a", ES_START(slow_server, .args = "29"), .start_timeout_ms = 30},
                        bare = {.id = "b", ES_START(slow_server)};
    begin();
    es_pid sup = up_with(&empty_sup);
    EXPECT(took_ms(EXPECT(es_add_child(sup, &late, NULL, NULL) == ES_ECLOSED)) == 30 && !knows(sup, a));
    EXPECT(es_add_child(sup, &timely, NULL, NULL) == ES_OK);
    EXPECT(es_add_child(sup, &bare, NULL, NULL) == ES_OK && there_is(ES_TUPLE(more, ES_NIL)));
}

static es_answer stops_with_r(void)
{
    return es_stop(r);
}

SIMULATED_STORY(an_init_that_stops_gives_its_reason_and_starts_no_child, "")
{
    begin();
    want((es_supervisor_spec){THREE});
    init_answers = stops_with_r;
    EXPECT(refused_with(&chosen_sup, ES_T(r)) && is_quiet());
}

SIMULATED_STORY(a_child_that_ignores_at_a_start_or_restart_is_kept_unless_it_is_temporary, "")
{
    begin();
    atomic_store(&ignores[0], true);
    atomic_store(&ignores[1], true);
    es_pid sup =
        UP_AS(ES_CHILDREN(CHILD(a, .restart = ES_TEMPORARY), CHILD(b, .restart = ES_TRANSIENT), CHILD(c)));
    EXPECT(!knows(sup, a) && shows(sup, b, es_am_undefined) && next_is(up, c));
    atomic_store(&ignores[2], true);
    EXPECT(survives_a_kill_of(sup, c) && shows(sup, c, es_am_undefined));
}

SIMULATED_STORY(only_a_significant_child_that_ends_by_itself_ends_the_supervisor, "")
{
    begin();
    for (es_auto_shutdown mode = ES_SHUTDOWN_ON_ANY; mode <= ES_SHUTDOWN_ON_ALL; mode++) {
        es_pid sup =
            UP_AS(.auto_shutdown = mode, ES_CHILDREN(CHILD(a, .restart = ES_TRANSIENT),
                                                     CHILD(b, .restart = ES_TEMPORARY, .significant = true)));
        EXPECT(ALL_COME_UP(a, b) && es_terminate_child(sup, b) == ES_OK && next_is(down, b));
        leaves_with(sup, a, es_from_atom(es_am_normal));
        let_all_come_to_rest();
        EXPECT(es_stop_process(sup, r, ES_INFINITY) == ES_OK && got_exit(sup, r));
    }
}

/* ---- delays and heartbeats ---- */

static int64_t comes_back_in_ms(es_pid sup)
{
    es_send_exit(pid_of(sup, a), es_am_kill);
    return took_ms(EXPECT(next_is(up, a)));
}

SIMULATED_STORY(the_delays_begin_again_only_after_a_run_of_the_time_for_that, "")
{
    static const struct {
        int64_t reset_ms, ran_ms, delay_ms;
    } rows[] = {{1000, 999, 200}, {1000, 1000, 100}, {0, 60000, 200}, {ES_INFINITY, 60000, 200}};
    begin();
    for (int i = 0; i < 4; i++) {
        es_pid sup =
            UP_AS(.intensity = 9, ES_CHILDREN(CHILD(a, .backoff = {100, 800, rows[i].reset_ms, 0, {0}})));
        EXPECT(next_is(up, a) && comes_back_in_ms(sup) == 100);
        es_sleep(rows[i].ran_ms);
        EXPECT(comes_back_in_ms(sup) == rows[i].delay_ms);
        EXPECT(es_stop_process(sup, r, ES_INFINITY) == ES_OK && got_exit(sup, r) && next_is(down, a));
    }
}

LOGGED_STORY(jitter_spreads_the_delays_over_its_whole_part)
{
    int64_t least = INT64_MAX, most = 0;
    begin();
    es_pid sup = UP_AS(.intensity = 99, ES_CHILDREN(CHILD(a, .backoff = {.first_ms = 1000, .jitter = 0.5})));
    EXPECT(next_is(up, a));
    for (int i = 0; i < 60; i++) {
        int64_t ms = comes_back_in_ms(sup);
        least = ms < least ? ms : least;
        most = ms > most ? ms : most;
    }
    EXPECT(least >= 500 && least < 700 && most > 800 && most <= 1000);
}

SIMULATED_STORY(a_delay_that_was_cut_short_by_hand_does_not_shorten_the_next_one, "")
{
    begin();
    es_pid sup = UP_AS(.intensity = 9, ES_CHILDREN(CHILD(a, .backoff = {.first_ms = 100})));
    EXPECT(next_is(up, a) && survives_a_kill_of(sup, a));
    es_sleep(50);
    EXPECT(es_terminate_child(sup, a) == ES_OK && es_restart_child(sup, a) == ES_OK && next_is(up, a));
    EXPECT(comes_back_in_ms(sup) == 100);
}

static es_answer busy_cast(worker *self, es_term message)
{
    int64_t ms = 0;
    (void)self;
    es_match(message, &ms);
    es_sleep(ms);
    return es_noreply();
}

ES_SERVER(busy_server, worker, .cast = busy_cast);

SIMULATED_STORY(each_run_of_a_child_has_one_interval_to_answer_a_heartbeat, "")
{
    begin();
    es_pid sup = UP_AS(.intensity = 9, ES_CHILDREN({.id = "a", ES_START(busy_server), .heartbeat_ms = 100}));
    for (int run = 0; run < 2; run++) {
        es_pid child = pid_of(sup, a);
        es_sleep(50);
        es_cast(child, 145); /* it answers the request of 100 ms at 195 ms */
        es_sleep(200);
        es_cast(child, 155); /* and that of 300 ms too late */
        EXPECT(took_ms(wait_for_end(child)) == 150);
        let_all_come_to_rest();
        es_terminate_child(sup, a);
        EXPECT(es_restart_child(sup, a) == ES_OK);
    }
}

/* ---- another spec while it runs ---- */

static es_err changes_to(es_pid sup, es_supervisor_spec spec)
{
    want(spec);
    EXPECT(es_sys_suspend(sup) == ES_OK);
    es_err error = es_sys_change_code(sup, none, none);
    EXPECT(es_sys_resume(sup) == ES_OK);
    return error;
}

SIMULATED_STORY(a_spec_that_is_refused_or_ignored_changes_nothing, "")
{
    const es_supervisor_spec other = {.intensity = 9, ES_CHILDREN(CHILD(b))};
    begin();
    es_pid sup = UP_AS(ES_CHILDREN(CHILD(a)));
    EXPECT(changes_to(sup, (es_supervisor_spec){.intensity = 9, ES_CHILDREN(CHILD(b), CHILD(b))}) ==
           ES_EINVAL);
    EXPECT(changes_to(sup, (es_supervisor_spec){.strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN(CHILD(b))}) ==
           ES_EINVAL);
    init_answers = stops_with_r;
    EXPECT(changes_to(sup, other) == ES_EINVAL);
    init_answers = es_ignore;
    EXPECT(changes_to(sup, other) == ES_OK);
    EXPECT(!knows(sup, b) && survives_a_kill_of(sup, a) && !survives_a_kill_of(sup, a));
}

SIMULATED_STORY(a_new_spec_brings_its_strategy_its_period_and_the_types_of_its_children, "")
{
    es_child_counts n;
    begin();
    es_pid sup = UP_AS(ES_CHILDREN(CHILD(a), CHILD(b))), first = pid_of(sup, a);
    EXPECT(changes_to(sup, (es_supervisor_spec){
                               .strategy = ES_ONE_FOR_ALL,
                               .period_s = 1,
                               ES_CHILDREN(CHILD(a), CHILD(b, .type = ES_CHILD_SUPERVISOR))}) == ES_OK);
    EXPECT(es_count_children(sup, &n) == ES_OK && n.supervisors == 1 && n.workers == 1);
    EXPECT(survives_a_kill_of(sup, b) && !es_is_alive(first));
    es_sleep(1000);
    EXPECT(survives_a_kill_of(sup, b));
}

SIMULATED_STORY(a_new_description_holds_for_the_many_children_that_run, "")
{
    es_pid pid = ES_NO_PID;
    begin();
    es_pid sup = UP_AS(.strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN(CHILD(a)));
    EXPECT(es_start_child(sup, a, &pid, NULL) == ES_OK);
    EXPECT(changes_to(sup, (es_supervisor_spec){ES_CHILDREN(CHILD(a))}) == ES_EINVAL);
    EXPECT(changes_to(sup, (es_supervisor_spec){.strategy = ES_SIMPLE_ONE_FOR_ONE,
                                                ES_CHILDREN(CHILD(a, .restart = ES_TEMPORARY))}) == ES_OK);
    es_send_exit(pid, es_am_kill);
    let_all_come_to_rest();
    EXPECT(children_of(sup) == 0);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
