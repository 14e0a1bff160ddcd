/* supervisor_restart.c - which children are restarted, how often, and when the supervisor gives up. */
#include "supervisor.h"

ES_ATOMS(d, inner);

#define FOUR(...) ES_CHILDREN(CHILD(a), CHILD(b), CHILD(c, __VA_ARGS__), CHILD(d))

ES_SUPERVISOR(patient_sup, .intensity = 10, .period_s = 5, THREE);

ES_SUPERVISOR(kinds_sup, .intensity = 100,
              ES_CHILDREN(CHILD(a), CHILD(b, .restart = ES_TRANSIENT), CHILD(c, .restart = ES_TEMPORARY)));

STORY(a_permanent_child_is_always_restarted, "SUP-26")
{
    begin();
    es_pid sup = up_with(&kinds_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    leaves_with(sup, a, es_from_atom(es_am_normal));
    EXPECT(next_is(up, a));
    leaves_with(sup, a, es_from_atom(es_am_shutdown));
    EXPECT(next_is(up, a));
    leaves_with(sup, a, es_lend(ES_TUPLE(es_am_shutdown, r)));
    EXPECT(next_is(up, a));
    leaves_with(sup, a, es_from_atom(r));
    EXPECT(next_is(up, a));
    es_send_exit(pid_of(sup, a), es_am_kill);
    EXPECT(next_is(up, a));
}

STORY(a_transient_child_is_restarted_when_it_fails, "SUP-27 SUP-28")
{
    begin();
    es_pid sup = up_with(&kinds_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_cast(pid_of(sup, b), crash);
    EXPECT(next_is(down, b) && next_is(up, b));
    es_send_exit(pid_of(sup, b), es_am_kill);
    EXPECT(next_is(up, b));
    es_atom mild[] = {es_am_normal, es_am_shutdown};
    for (int i = 0; i < 2; i++) {
        leaves_with(sup, b, es_from_atom(mild[i]));
        while (!shows(sup, b, es_am_undefined))
            es_yield();
        EXPECT(es_restart_child(sup, b) == ES_OK && next_is(up, b));
    }
    leaves_with(sup, b, es_lend(ES_TUPLE(es_am_shutdown, r)));
    while (!shows(sup, b, es_am_undefined))
        es_yield();
    EXPECT(is_quiet());
}

STORY(a_temporary_child_is_never_restarted, "SUP-29")
{
    begin();
    es_pid sup = up_with(&kinds_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_cast(pid_of(sup, c), crash);
    EXPECT(next_is(down, c));
    while (knows(sup, c))
        es_yield();
    EXPECT(is_quiet());
}

STORY(no_restart_is_admitted_with_intensity_0, "SUP-30")
{
    begin();
    es_pid sup = up_with(&strict_sup);
    EXPECT(ALL_COME_UP(a, b));
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a) && next_is(down, b));
    EXPECT(got_exit(sup, es_am_shutdown));
}

/* Long periods, so that a machine that stands still does not outlast them. */
ES_SUPERVISOR(two_sup, .intensity = 2, .period_s = 3600, ES_CHILDREN(CHILD(a)));

ES_SUPERVISOR(one_sup, .intensity = 1, .period_s = 1, ES_CHILDREN(CHILD(a)));

STORY(the_third_crash_in_the_period_ends_a_supervisor_of_intensity_2, "SUP-31")
{
    begin();
    es_pid sup = up_with(&two_sup);
    EXPECT(next_is(up, a));
    for (int i = 0; i < 2; i++) {
        es_cast(pid_of(sup, a), crash);
        EXPECT(next_is(down, a) && next_is(up, a));
    }
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));
}

SIMULATED_STORY(old_restarts_leave_the_window, "SUP-32")
{
    begin();
    es_pid sup = up_with(&one_sup);
    EXPECT(next_is(up, a));
    for (int i = 0; i < 3; i++) {
        es_cast(pid_of(sup, a), crash);
        EXPECT(next_is(down, a) && next_is(up, a));
        es_sleep(2100);
    }
}

STORY(one_for_one_restarts_only_the_child_that_ended, "SUP-33")
{
    begin();
    es_pid sup = up_with(&patient_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    es_pid pid_a = pid_of(sup, a), pid_b = pid_of(sup, b), pid_c = pid_of(sup, c);
    es_cast(pid_b, crash);
    EXPECT(next_is(down, b) && next_is(up, b));
    EXPECT(es_pid_equal(pid_of(sup, a), pid_a) && es_pid_equal(pid_of(sup, c), pid_c) &&
           !es_pid_equal(pid_of(sup, b), pid_b));
}

ES_SUPERVISOR(all_sup, .strategy = ES_ONE_FOR_ALL, .intensity = 10, FOUR());

ES_SUPERVISOR(rest_sup, .strategy = ES_REST_FOR_ONE, .intensity = 10, FOUR());

ES_SUPERVISOR(all_but_c_sup, .strategy = ES_ONE_FOR_ALL, .intensity = 10, FOUR(.restart = ES_TEMPORARY));

STORY(one_for_all_stops_the_others_and_starts_all_in_order, "SUP-34")
{
    begin();
    es_pid sup = up_with(&all_sup);
    EXPECT(ALL_COME_UP(a, b, c, d));
    es_cast(pid_of(sup, b), crash);
    EXPECT(next_is(down, b) && next_is(down, d) && next_is(down, c) && next_is(down, a));
    EXPECT(ALL_COME_UP(a, b, c, d));
    EXPECT(is_quiet());
}

STORY(rest_for_one_takes_along_those_that_came_later, "SUP-35")
{
    begin();
    es_pid sup = up_with(&rest_sup);
    EXPECT(ALL_COME_UP(a, b, c, d));
    es_pid pid_a = pid_of(sup, a);
    es_cast(pid_of(sup, b), crash);
    EXPECT(next_is(down, b) && next_is(down, d) && next_is(down, c));
    EXPECT(ALL_COME_UP(b, c, d) && es_pid_equal(pid_a, pid_of(sup, a)));
    EXPECT(is_quiet());
}

STORY(a_temporary_child_is_stopped_with_the_others_and_not_started_again, "SUP-36 SUP-37")
{
    begin();
    es_pid sup = up_with(&all_but_c_sup);
    EXPECT(ALL_COME_UP(a, b, c, d));
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a) && next_is(down, d) && next_is(down, c) && next_is(down, b));
    EXPECT(ALL_COME_UP(a, b, d) && !knows(sup, c));
    es_send_exit(sup, es_am_shutdown);
    EXPECT(next_is(down, d) && next_is(down, b) && next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));

    sup = up_with(&all_but_c_sup);
    EXPECT(ALL_COME_UP(a, b, c, d));
    es_cast(pid_of(sup, c), crash);
    EXPECT(next_is(down, c));
    while (knows(sup, c))
        es_yield();
    EXPECT(is_quiet());
}

STORY(a_restart_that_fails_is_tried_again_and_each_try_counts, "SUP-38 SUP-39")
{
    begin();
    es_pid sup = up_with(&patient_sup);
    EXPECT(ALL_COME_UP(a, b, c));
    atomic_store(&fails_to_come[1], 2);
    es_cast(pid_of(sup, b), crash);
    EXPECT(next_is(down, b) && next_is(fails, b) && next_is(fails, b) && next_is(up, b));
    es_send_exit(sup, es_am_shutdown);
    EXPECT(got_exit(sup, es_am_shutdown));
    EXPECT(next_is(down, c) && next_is(down, b) && next_is(down, a));

    sup = up_with(&two_sup);
    EXPECT(next_is(up, a));
    atomic_store(&fails_to_come[0], 1000);
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a) && next_is(fails, a) && next_is(fails, a));
    EXPECT(got_exit(sup, es_am_shutdown));
    while (there_is(ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY))) {
    }
    EXPECT(is_quiet());
}

STORY(another_child_that_does_not_come_back_takes_the_round_back, "SUP-40")
{
    begin();
    es_pid sup = up_with(&all_sup);
    EXPECT(ALL_COME_UP(a, b, c, d));
    atomic_store(&fails_to_come[2], 2);
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a) && next_is(down, d) && next_is(down, c) && next_is(down, b));
    for (int i = 0; i < 2; i++)
        EXPECT(ALL_COME_UP(a, b) && next_is(fails, c) && next_is(down, b) && next_is(down, a));
    EXPECT(ALL_COME_UP(a, b, c, d));
    es_send_exit(sup, es_am_shutdown);
    EXPECT(next_is(down, d) && next_is(down, c) && next_is(down, b) && next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));

    sup = up_with(&rest_sup);
    EXPECT(ALL_COME_UP(a, b, c, d));
    es_pid pid_a = pid_of(sup, a);
    atomic_store(&fails_to_come[2], 2);
    es_cast(pid_of(sup, b), crash);
    EXPECT(next_is(down, b) && next_is(down, d) && next_is(down, c));
    EXPECT(next_is(up, b) && next_is(fails, c));
    EXPECT(next_is(fails, c) && ALL_COME_UP(c, d));
    EXPECT(es_pid_equal(pid_a, pid_of(sup, a)));
}

ES_SUPERVISOR(tireless_sup, .intensity = 1000000, .period_s = 5, ES_CHILDREN(CHILD(a)));

static es_pid with_a_child_that_does_not_come_back(void)
{
    es_pid sup = up_with(&tireless_sup);
    EXPECT(next_is(up, a));
    atomic_store(&fails_to_come[0], 1 << 30);
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a) && next_is(fails, a));
    return sup;
}

STORY(a_supervisor_answers_while_a_child_does_not_come_back, "SUP-41 SUP-42 SUP-43")
{
    begin();
    es_pid sup = with_a_child_that_does_not_come_back();
    EXPECT(shows(sup, a, es_am_restarting));
    EXPECT(es_delete_child(sup, a) == ES_EBUSY && es_restart_child(sup, a) == ES_EBUSY);
    EXPECT(es_terminate_child(sup, a) == ES_OK && shows(sup, a, es_am_undefined));
    while (there_is(ES_ANY)) {
    }
    EXPECT(is_quiet());
    EXPECT(es_delete_child(sup, a) == ES_OK);
}

STORY(a_supervisor_stops_while_a_child_does_not_come_back, "SUP-44")
{
    begin();
    es_pid sup = with_a_child_that_does_not_come_back();
    es_send_exit(sup, es_am_shutdown);
    EXPECT(got_exit(sup, es_am_shutdown));
}

ES_SUPERVISOR(inner_sup, .intensity = ES_NO_RESTARTS, ES_CHILDREN(CHILD(a)));

ES_SUPERVISOR(outer_sup, .intensity = 1, .period_s = 3600,
              ES_CHILDREN({.id = "inner", ES_START(inner_sup), .type = ES_CHILD_SUPERVISOR}));

STORY(an_inner_supervisor_that_gives_up_is_restarted_by_the_outer_one, "SUP-53")
{
    begin();
    es_pid sup = up_with(&outer_sup);
    EXPECT(next_is(up, a));
    es_cast(pid_of(pid_of(sup, inner), a), crash);
    EXPECT(next_is(down, a) && next_is(up, a));
    es_cast(pid_of(pid_of(sup, inner), a), crash);
    EXPECT(next_is(down, a));
    EXPECT(got_exit(sup, es_am_shutdown));
}

ES_SUPERVISOR(patient_backoff_sup, .intensity = 100, .period_s = 60,
              ES_CHILDREN(CHILD(a, .backoff = {.first_ms = 100, .max_ms = 400, .reset_ms = 10000})));

SIMULATED_STORY(a_restart_may_wait_longer_each_time, "")
{
    static const int64_t waits_ms[] = {100, 200, 400, 400};
    begin();
    es_pid sup = up_with(&patient_backoff_sup);
    EXPECT(next_is(up, a));
    for (int i = 0; i < 4; i++) {
        int64_t before_ns = es_now_ns();
        es_cast(pid_of(sup, a), crash);
        EXPECT(next_is(down, a));
        es_sleep(1);
        EXPECT(shows(sup, a, es_am_restarting));
        EXPECT(next_is(up, a));
        int64_t waited_ms = (es_now_ns() - before_ns) / 1000000;
        EXPECT(waited_ms >= waits_ms[i] && waited_ms < waits_ms[i] + 20);
    }
    es_sleep(10001);
    int64_t before_ns = es_now_ns();
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a) && next_is(up, a) && (es_now_ns() - before_ns) / 1000000 < 120);
    es_sleep(10001); /* the time that the child ran does not matter: each failed try waits longer */
    atomic_store(&fails_to_come[0], 2);
    before_ns = es_now_ns();
    es_cast(pid_of(sup, a), crash);
    EXPECT(next_is(down, a) && next_is(fails, a) && next_is(fails, a) && next_is(up, a));
    EXPECT((es_now_ns() - before_ns) / 1000000 >= 100 + 200 + 400);
}

ES_SUPERVISOR(
    calm_outer_sup, .intensity = 5,
    ES_CHILDREN({.id = "inner", ES_START(inner_sup), .type = ES_CHILD_SUPERVISOR, .restart = ES_TRANSIENT}));

ES_SUPERVISOR(escalating_sup, .intensity = 5,
              ES_CHILDREN({.id = "inner",
                           ES_START(inner_sup),
                           .type = ES_CHILD_SUPERVISOR,
                           .restart = ES_TRANSIENT,
                           .escalate = true}));

STORY(a_transient_supervisor_that_gives_up_may_count_as_a_failure, "")
{
    begin();
    es_pid sup = up_with(&calm_outer_sup);
    EXPECT(next_is(up, a));
    es_cast(pid_of(pid_of(sup, inner), a), crash);
    EXPECT(next_is(down, a));
    while (!shows(sup, inner, es_am_undefined))
        es_yield();
    sup = up_with(&escalating_sup);
    EXPECT(next_is(up, a));
    es_cast(pid_of(pid_of(sup, inner), a), crash);
    EXPECT(next_is(down, a) && next_is(up, a));
}

typedef struct {
    int64_t nothing;
} sleepy;

static es_answer sleepy_init(sleepy *self, es_term args)
{
    (void)self, (void)args;
    tell(up, a);
    return es_ok();
}

static es_answer sleepy_cast(sleepy *self, es_term message)
{
    (void)self, (void)message;
    es_sleep(ES_INFINITY);
    return es_noreply();
}

ES_SERVER(sleepy_server, sleepy, .init = sleepy_init, .cast = sleepy_cast);

ES_SUPERVISOR(heart_sup, .intensity = 3,
              ES_CHILDREN({.id = "a", ES_START(sleepy_server), .heartbeat_ms = 100}));

SIMULATED_STORY(a_child_that_hangs_is_killed_and_restarted, "")
{
    begin();
    es_pid sup = up_with(&heart_sup), first = pid_of(sup, a);
    EXPECT(next_is(up, a));
    es_sleep(1000);
    EXPECT(es_pid_equal(pid_of(sup, a), first)); /* the child answers */
    es_ref ref = es_monitor(first);
    int64_t before_ns = es_now_ns();
    es_cast(first, more);
    EXPECT(got_down(ref, first, es_am_killed));
    EXPECT((es_now_ns() - before_ns) / 1000000 <= 201);
    EXPECT(next_is(up, a));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
